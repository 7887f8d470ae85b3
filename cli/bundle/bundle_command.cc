#include "cli/bundle/bundle_command.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <sstream>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "cli/bundle/node_files.h"
#include "cli/commands/cluster_commands.h"
#include "cli/commands/node_command.h"
#include "cli/commands/shard_command.h"
#include "cli/io/json_values.h"
#include "cli/io/output_file.h"
#include "cli/io/progress.h"
#include "cli/io/tar_writer.h"
#include <nlohmann/json.hpp>

namespace flotilla::cli {

namespace {

using nlohmann::ordered_json;
using Time = std::chrono::system_clock::time_point;

constexpr const char* kName = "debug bundle";
constexpr const char* kTopDir = "flotilla-bundle/";
constexpr std::chrono::seconds kTimeout{5};

std::string Format(const char* form, Time time) {
  return absl::FormatTime(form, absl::FromChrono(time), absl::UTCTimeZone());
}

// Returns what a command prints for `cluster`. All files thus show the same moment, and a silent
// node costs its timeout once.
template <typename Arguments>
StatusOr<std::string> OutputOf(ExitCode (*run)(Context&, const Arguments&),
                               const ClusterStatus& cluster, OutputFormat format) {
  std::istringstream in;
  std::ostringstream out;
  std::ostringstream err;
  Environment recorded{.in = in, .out = out, .err = err};
  recorded.describe_cluster = [&cluster](const std::string&, std::chrono::milliseconds) {
    return StatusOr<ClusterStatus>(cluster);
  };
  recorded.pause = [](std::chrono::milliseconds) { return true; };
  Context context(recorded);
  context.options.output = format;
  // The exit code only repeats what the output says.
  (void)run(context, Arguments());
  if (out.view().empty()) return Status(StatusCode::kUnavailable, "no node has reported any");
  return out.str();
}

std::vector<BundleFile> Overviews(const ClusterStatus& cluster) {
  std::vector<BundleFile> files;
  const auto add = [&](const std::string& name, auto run) {
    files.push_back({name + ".txt", OutputOf(run, cluster, OutputFormat::kTable)});
    files.push_back({name + ".json", OutputOf(run, cluster, OutputFormat::kJson)});
  };
  add("health", RunClusterHealth);
  add("status", RunClusterStatus);
  add("nodes", RunNodeList);
  add("shards", RunShardList);
  return files;
}

ordered_json Missing(const ClusterStatus& cluster, const std::vector<BundleFile>& files) {
  ordered_json missing = ordered_json::array();
  const std::vector<ClusterNode> members = cluster.members();
  for (const NodeStatus& node : cluster.nodes) {
    if (node.status.ok()) continue;
    const auto member = std::ranges::find(members, node.endpoint, &ClusterNode::client_address);
    const std::string id = member == members.end() ? "" : std::to_string(member->node_id) + " ";
    missing.push_back(
        {{"what", "node " + id + "at " + node.endpoint}, {"why", node.status.message()}});
  }
  for (const BundleFile& file : files) {
    if (file.contents.ok()) continue;
    missing.push_back({{"what", file.name}, {"why", file.contents.status().message()}});
  }
  return missing;
}

ordered_json Manifest(const BundleArguments& arguments, const ClusterStatus& cluster,
                      const std::vector<BundleFile>& files, Time now) {
  ordered_json versions = ordered_json::object();
  for (const NodeStatus& node : cluster.nodes) {
    if (node.status.ok()) versions[std::to_string(node.node_id)] = node.version;
  }
  return {{"created", Format("%Y-%m-%dT%H:%M:%SZ", now)},
          {"tool_version", arguments.tool_version},
          {"node_versions", std::move(versions)},
          {"missing", Missing(cluster, files)}};
}

bool WriteArchive(OutputFile& archive, const ordered_json& manifest,
                  const std::vector<BundleFile>& files, Time now) {
  const auto write = [&](const std::string& name, const std::string& contents) {
    return archive.Write(TarEntry(kTopDir + name, contents, now));
  };
  const auto add = [&](const BundleFile& file) {
    return !file.contents.ok() || write(file.name, *file.contents);
  };
  const std::string text = manifest.dump(2, ' ', false, ordered_json::error_handler_t::replace);
  return write("manifest.json", text + "\n") && std::ranges::all_of(files, add) &&
         archive.Write(TarEnd()) && archive.Commit();
}

void PrintSummary(Context& context, const std::string& file, const ordered_json& manifest) {
  std::ostream& out = context.environment().out;
  const size_t nodes = manifest["node_versions"].size();
  if (context.WantsJson()) {
    return PrintJson(out, {{"file", file}, {"nodes", nodes}, {"missing", manifest["missing"]}});
  }
  out << "wrote " << file << ": " << nodes << (nodes == 1 ? " node\n" : " nodes\n");
  for (const ordered_json& gap : manifest["missing"]) {
    out << "missing: " << gap["what"].get<std::string>() << ": " << gap["why"].get<std::string>()
        << "\n";
  }
}

}  // namespace

ExitCode RunDebugBundle(Context& context, const BundleArguments& arguments) {
  Environment& environment = context.environment();
  const Time now = environment.wall_time();
  const std::string name =
      arguments.file.empty() ? Format("flotilla-bundle-%Y%m%dT%H%M%SZ.tar", now) : arguments.file;
  const auto cannot_write = [&] {
    return context.Report(
        kName, Status(StatusCode::kInternal, "cannot write " + name + ": " + std::strerror(errno)));
  };
  const StatusOr<client::Login> login =
      client::Login::Of(context.options.endpoints, context.LoginCredentials());
  if (!login.ok()) return context.Report(kName, login.status());
  OutputFile archive;
  // It holds settings and logs that only administrators may ask for.
  const mode_t usual = ::umask(S_IRWXG | S_IRWXO);
  const bool opened = archive.Open(name);
  ::umask(usual);
  if (!opened) return cannot_write();

  StatusLine line(environment);
  line.Show("debug bundle: looking for the nodes");
  const std::chrono::milliseconds timeout = context.TimeoutOr(kTimeout);
  const StatusOr<ClusterStatus> cluster =
      environment.describe_cluster(context.options.endpoints, timeout);
  line.Clear();
  if (!cluster.ok()) return context.Report(kName, cluster.status());
  line.Show("debug bundle: asking each node");
  std::vector<BundleFile> files = Overviews(*cluster);
  for (BundleFile& file : CollectNodeFiles(*cluster, *login, timeout)) {
    files.push_back(std::move(file));
  }
  line.Clear();

  const ordered_json manifest = Manifest(arguments, *cluster, files, now);
  if (!WriteArchive(archive, manifest, files, now)) return cannot_write();
  PrintSummary(context, name, manifest);
  return manifest["node_versions"].empty() ? kExitUnavailable : kExitOk;
}

}  // namespace flotilla::cli
