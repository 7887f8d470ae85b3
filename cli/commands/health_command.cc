#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "base/decimal.h"
#include "cli/commands/admin_operation.h"
#include "cli/commands/cluster_commands.h"
#include "cli/io/json_values.h"
#include <nlohmann/json.hpp>

namespace flotilla::cli {

namespace {

using nlohmann::ordered_json;
using std::chrono::milliseconds;

constexpr milliseconds kBetweenLooks{500};
// Nodes answer at different moments, so a shard that changes its leader meanwhile looks leaderless.
constexpr milliseconds kBeforeSecondLook{300};

// Scripts may match the words up to "whichever".
std::string Tolerance(const ClusterHealth& health) {
  if (health.failures_tolerated == 0) return "no further node may fail";
  if (health.failures_tolerated == 1)
    return "1 further node may fail, whichever it is, without causing an outage";
  return std::to_string(health.failures_tolerated) +
         " further nodes may fail, whichever they are, without causing an outage";
}

std::string ToleranceForPeople(const ClusterHealth& health) {
  if (health.state == "unavailable") return "some or all keys cannot be read or written";
  if (health.failures_tolerated == 0) return "the cluster cannot tolerate a node failure";
  return "the cluster can tolerate " + CountOf(health.failures_tolerated, "node failure");
}

ordered_json ProblemsJson(const std::vector<HealthProblem>& problems) {
  ordered_json list = ordered_json::array();
  for (const HealthProblem& problem : problems) {
    list.push_back({{"kind", problem.kind},
                    {"text", problem.text},
                    {"shard_ids", problem.shards},
                    {"node_id", problem.node_id}});
  }
  return list;
}

ordered_json HealthJson(const ClusterHealth& health) {
  ordered_json object = {{"state", health.state},
                         {"problems", ProblemsJson(health.problems)},
                         {"failures_tolerated", health.failures_tolerated},
                         {"steps", ordered_json::array()}};
  if (!health.warnings.empty()) object["warnings"] = ProblemsJson(health.warnings);
  for (const StepUnderWay& step : health.steps) {
    object["steps"].push_back(
        {{"step", step.what}, {"shard_id", step.shard_id}, {"seconds", step.seconds}});
  }
  return object;
}

void PrintHealth(Context& context, const ClusterHealth& health) {
  std::ostream& out = context.environment().out;
  if (context.WantsJson()) return PrintJson(out, HealthJson(health));
  out << health.state << (health.problems.empty() ? "" : ":") << "\n";
  for (const HealthProblem& problem : health.problems) out << "  " << problem.text << "\n";
  out << (context.WantsSentences() ? ToleranceForPeople(health) : Tolerance(health)) << "\n";
  if (!health.steps.empty()) out << "under way:\n";
  for (const StepUnderWay& step : health.steps) {
    out << "  " << step.what << ", " << static_cast<uint64_t>(step.seconds) << " s\n";
  }
  out << std::flush;
  for (const HealthProblem& warning : health.warnings) {
    context.environment().err << "warning: " << warning.text << "\n";
  }
}

// Ignores fields that change merely as time passes.
bool IsTheSame(const ClusterHealth& a, const ClusterHealth& b) {
  return a.state == b.state && a.problems == b.problems && a.warnings == b.warnings &&
         a.failures_tolerated == b.failures_tolerated &&
         std::equal(a.steps.begin(), a.steps.end(), b.steps.begin(), b.steps.end(),
                    [](const auto& one, const auto& other) { return one.what == other.what; });
}

StatusOr<ClusterStatus> Examine(Context& context) {
  const auto look = [&context] {
    return context.environment().describe_cluster(context.options.endpoints,
                                                  context.TimeoutOr(std::chrono::seconds(2)));
  };
  auto cluster = look();
  if (!cluster.ok() || cluster->health().state == "healthy") return cluster;
  (void)context.environment().pause(kBeforeSecondLook);
  return look();
}

}  // namespace

ExitCode RunClusterHealth(Context& context, const ClusterHealthArguments& arguments) {
  std::optional<ClusterHealth> last;
  while (true) {
    const auto cluster = Examine(context);
    if (!cluster.ok()) return context.Report("cluster health", cluster.status());
    const ClusterHealth health = cluster->health();
    if (!last.has_value() || !IsTheSame(*last, health)) {
      if (last.has_value() && !context.WantsJson()) context.environment().out << "\n";
      const Status handshake = HandshakeErrorOf(*cluster);
      if (handshake.ok() || !context.WantsSentences()) PrintHealth(context, health);
      if (!handshake.ok()) (void)context.Report("cluster health", handshake);
    }
    last = health;
    if (!arguments.watch || !context.environment().pause(kBetweenLooks)) break;
  }
  return last->state == "healthy" ? kExitOk : kExitUnavailable;
}

}  // namespace flotilla::cli
