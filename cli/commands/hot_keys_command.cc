// shard hot-keys: the most used keys of a shard, or of the whole cluster.
#include <algorithm>
#include <cmath>
#include <string>
#include <utility>
#include <vector>

#include "base/decimal.h"
#include "cli/commands/data_commands.h"
#include "cli/commands/shard_command.h"
#include "cli/io/node_calls.h"
#include "flotilla/v1/debug.grpc.pb.h"

namespace flotilla::cli {

namespace {

StatusOr<v1::ListHotKeysResponse> FetchHotKeys(const NodeCalls& calls,
                                               const v1::ListHotKeysRequest& request) {
  v1::ListHotKeysResponse response;
  Status status = calls.TryEach([&](const client::NodeContact& node) -> Status {
    auto answer = calls.Call(node, &v1::DebugService::Stub::ListHotKeys, request);
    if (!answer.ok()) return answer.status();
    response = *std::move(answer);
    return {};
  });
  if (!status.ok()) return status;
  return response;
}

void PrintHotKeys(Context& context, const v1::ListHotKeysResponse& response,
                  const std::vector<ShardStatus>& shards) {
  const auto rounded_up = [](double rate) { return static_cast<uint64_t>(std::ceil(rate)); };
  Printer printer = context.MakePrinter();
  const bool shows_database =
      std::any_of(response.keys().begin(), response.keys().end(),
                  [](const v1::HotKey& hot) { return hot.database() != 0; });
  for (const v1::HotKey& hot : response.keys()) {
    Field shard{"shard", nullptr};
    if (const ShardStatus* owner = OwnerOfSlot(shards, hot.slot())) shard.value = owner->shard_id;
    Row row{{"key", hot.key(), Field::Use::kValue},
            shard,
            {"slot", uint64_t{hot.slot()}},
            {"reads_per_second", rounded_up(hot.reads_per_second())},
            {"writes_per_second", rounded_up(hot.writes_per_second())}};
    if (shows_database) row.push_back({"database", uint64_t{hot.database()}});
    printer.Print(row);
  }
}

ExitCode ReportWhatIsMissing(Context& context, const v1::ListHotKeysResponse& response) {
  if (response.has_more()) {
    context.environment().err << "note: showing only the first "
                              << CountOf(response.keys_size(), "key") << "; see --limit\n";
  }
  ExitCode code = kExitOk;
  for (const auto& missing : response.missing_nodes()) {
    code = ReportError(
        context.environment().err,
        "the requests sent to node " + std::to_string(missing.node_id()) + " are not counted",
        Status(StatusCode::kUnavailable, missing.why()),
        "repeat the command once that node is connected and runs this release");
  }
  if (code == kExitOk && response.keys().empty())
    context.Confirm("No key that you may read has been used often in the last seconds");
  return code;
}

}  // namespace

ExitCode RunShardHotKeys(Context& context, const ShardHotKeysArguments& arguments) {
  const StatusOr<NodeCalls> calls = NodeCalls::Connect(context);
  if (!calls.ok()) return context.Report(context.command, calls.status());
  const std::vector<ShardStatus> shards = calls->cluster().shards();
  v1::ListHotKeysRequest request;
  request.set_limit(arguments.limit);
  if (arguments.shard != 0) {
    const auto shard = std::ranges::find(shards, arguments.shard, &ShardStatus::shard_id);
    if (shard == shards.end() || shard->shard_version == 0) {
      const Status unknown(StatusCode::kNotFound,
                           "no reachable node has shard " + std::to_string(arguments.shard));
      return ReportError(context.environment().err, context.command, unknown,
                         "flotilla shard list shows the shards");
    }
    request.set_first_slot(shard->first_slot);
    request.set_last_slot(shard->last_slot);
  }
  const StatusOr<v1::ListHotKeysResponse> response = FetchHotKeys(*calls, request);
  if (!response.ok()) return context.Report(context.command, response.status());
  PrintHotKeys(context, *response, shards);
  return ReportWhatIsMissing(context, *response);
}

}  // namespace flotilla::cli
