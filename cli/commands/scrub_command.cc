#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "cli/commands/admin_operation.h"
#include "cli/commands/shard_command.h"

namespace flotilla::cli {

namespace {

// Lists the shards anew each time, because one that is yet to be compared may split.
std::optional<uint64_t> NextToScrub(const ClusterStatus& cluster, const std::set<uint64_t>& done) {
  for (const ShardStatus& shard : cluster.shards()) {
    if (!done.contains(shard.shard_id)) return shard.shard_id;
  }
  return std::nullopt;
}

std::string InOneWord(const ScrubResult& result) {
  if (result.divergent) return "different";
  return result.all_equal ? "equal" : "incomplete";
}

}  // namespace

ExitCode RunShardScrub(Context& context, const ShardScrubArguments& arguments) {
  AdminOperation operation(context, "shard scrub", "flotilla shard list shows the shards");
  Admin* admin = operation.Connect();
  if (admin == nullptr) return kExitUsage;
  bool differs = false;
  bool is_complete = true;
  {
    Printer printer = context.MakePrinter();
    std::set<uint64_t> done;
    for (std::optional<uint64_t> shard = arguments.shard.value_or(0); shard.has_value();) {
      const StatusOr<ScrubResult> result = admin->ScrubShard(*shard);
      if (!result.ok()) return operation.Report(result.status());
      operation.Finish();
      printer.Print({{"shard", *shard, Field::Use::kKey},
                     {"replicas", InOneWord(*result), Field::Use::kKey},
                     {"pages", result->pages, Field::Use::kKey}});
      differs = differs || result->divergent;
      is_complete = is_complete && result->all_equal;
      if (arguments.shard.has_value()) break;
      done.insert(*shard);
      const ClusterStatus cluster = admin->DescribeCluster();
      shard = NextToScrub(cluster, done);
      if (!shard.has_value() && !cluster.knows_all_shards()) is_complete = false;
    }
  }
  if (differs) {
    context.environment().err << "Some replicas differ. The event replica_diverged in the "
                                 "leader's log names the keys; see docs/disk-failures.md\n";
    return kExitNotFound;
  }
  if (is_complete) return kExitOk;
  context.environment().err << "Some replicas did not take part; see flotilla cluster health\n";
  return kExitUnavailable;
}

}  // namespace flotilla::cli
