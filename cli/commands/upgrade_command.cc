#include <algorithm>

#include "cli/commands/cluster_commands.h"
#include "flotilla/upgrade.h"
#include "kv/cluster_version.h"

namespace flotilla::cli {

namespace {

constexpr const char* kCommand = "cluster upgrade";

Field::Value VersionOrNone(uint32_t version) {
  return version == 0 ? Field::Value(nullptr) : uint64_t{version};
}

void PrintNodeVersions(const Context& context, const VersionReport& report) {
  Printer printer = context.MakePrinter();
  for (const NodeVersions& node : report.nodes) {
    printer.Print({{"node", node.node_id, Field::Use::kValue},
                   {"cluster_version", VersionOrNone(node.cluster_version)},
                   {"supported_version", VersionOrNone(node.supported_version)},
                   {context.WantsSentences() ? "blocker" : "obstacle",
                    node.obstacle.empty() ? Field::Value(nullptr) : node.obstacle}});
  }
}

ExitCode ConcludeUpgrade(std::ostream& err, const VersionReport& report) {
  const bool is_blocked = std::ranges::any_of(
      report.nodes, [](const NodeVersions& node) { return !node.obstacle.empty(); });
  err << "The cluster is at version " << report.cluster_version;
  if (report.cluster_version == report.supported_version) {
    // The nodes that did not answer may run the new release, and then the upgrade is unfinished.
    if (is_blocked && report.supported_version < kv::kNewestClusterVersion) {
      err << ". The node that answered runs an older release, and could not check all other nodes."
             " Fix the problems listed above, and try again.\n";
      return kExitNotFound;
    }
    err << ", the newest."
        << (is_blocked ? " A blocked node will switch to it once its problem is fixed.\n" : "\n");
    return kExitOk;
  }
  if (is_blocked) {
    err << ". The problems listed above block the upgrade to version " << report.supported_version
        << ".\n";
    return kExitNotFound;
  }
  err << " and is ready for version " << report.supported_version
      << ". Run flotilla cluster upgrade to raise it; this cannot be undone.\n";
  return kExitOk;
}

}  // namespace

ExitCode RunClusterUpgrade(Context& context, const ClusterUpgradeArguments& arguments) {
  const auto call = arguments.check ? CheckUpgrade : UpgradeCluster;
  const StatusOr<VersionReport> report = call(context.options.endpoints, context.ForAnyNode());
  std::ostream& err = context.environment().err;
  if (report.ok()) {
    PrintNodeVersions(context, *report);
    return ConcludeUpgrade(err, *report);
  }
  const Status& status = report.status();
  if (status.outcome() == Outcome::kUnknown) {
    return ReportError(err, kCommand, status, "flotilla cluster upgrade --check shows the version");
  }
  if (status.code() != StatusCode::kFailedPrecondition) return context.Report(kCommand, status);
  ReportError(err, kCommand, status, "docs/upgrades.md has the procedure");
  return kExitNotFound;
}

}  // namespace flotilla::cli
