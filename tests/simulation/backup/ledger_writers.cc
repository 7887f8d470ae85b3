#include "tests/simulation/backup/ledger_writers.h"

#include <chrono>
#include <utility>

namespace flotilla::simulation {

LedgerWriters::LedgerWriters(FaultyCluster& cluster, WriteLedger& ledger)
    : cluster_(cluster),
      ledger_(ledger),
      random_(cluster.run().world.Stream("ledger writers")),
      pause_mean_(std::chrono::milliseconds(random_.Between(50, 600))) {
  for (const std::string& key : ledger.keys()) writers_.push_back({.key = key});
}

void LedgerWriters::Start() {
  if (random_.Chance(1, 2)) {
    quiet_from_ = cluster_.now() + random_.Exponential(std::chrono::seconds(2));
    quiet_until_ = quiet_from_ + random_.Exponential(std::chrono::seconds(3));
  }
  for (Writer& writer : writers_) ActAfter(writer, random_.Exponential(pause_mean_));
}

void LedgerWriters::WriteOnce() {
  Act(writers_.front());
  cluster_.RunFor(std::chrono::milliseconds(20));
}

void LedgerWriters::ActAfter(Writer& writer, Duration delay) {
  cluster_.run().After(delay, [this, &writer, turn = ++writer.turn] {
    if (writer.turn == turn && !stopped_ && !cluster_.is_down()) Act(writer);
  });
}

void LedgerWriters::Act(Writer& writer) {
  const Duration now = cluster_.now();
  auto& writes = ledger_.WritesOf(writer.key);
  kv::Command command{.operation = kv::OpenSession()};
  if (writer.session.has_value()) {
    if (writes.empty() || writes.back().acknowledged != Duration::max()) {
      if (ledger_.IsFinished(writer.key)) return;
      if (quiet_from_ <= now && now < quiet_until_) return ActAfter(writer, quiet_until_ - now);
      ledger_.AddWrite(writer.key, now, random_);
    }
    writes.back().command.identity.session = writer.session;
    command = writes.back().command;
  }
  const NodeIndex node = random_.Pick(cluster_.nodes());
  const bool runs = cluster_.run().host->node(node) != nullptr;
  ActAfter(writer, std::chrono::milliseconds(runs ? 1'200 : 50));
  cluster_.Post(node, [this, &writer, node, command, turn = writer.turn](node::Node& asked) {
    const bool opens = !command.identity.session.has_value();
    asked.Write(
        {.context = cluster_.NewContext(node),
         .target = {.shard = opens ? asked.RouteOf(sharding::SlotOf(writer.key)).shard : ShardId()},
         .command = MakeBytes(kv::EncodeCommand(command))},
        [this, &writer, turn](const node::WriteReply& reply) {
          if (writer.turn == turn) OnReply(writer, reply);
        });
  });
}

void LedgerWriters::OnReply(Writer& writer, const node::WriteReply& reply) {
  // No write of such a session can have been applied.
  if (reply.error.reason == node::Reason::kSessionOfParent) writer.session.reset();
  if (!reply.error.ok()) return ActAfter(writer, std::chrono::milliseconds(100));
  const kv::CommandResult& result = reply.result;
  if (result.code != kv::ResultCode::kOk && result.code != kv::ResultCode::kNotFound) {
    return cluster_.record().Fail("a write of " + writer.key + " is answered with " +
                                  std::string(kv::ToString(result.code)));
  }
  if (writer.session.has_value()) {
    ledger_.WritesOf(writer.key).back().acknowledged = cluster_.now();
  } else {
    writer.session = kv::DecodeSessionToken(result.session_token).value();
  }
  ActAfter(writer, random_.Exponential(pause_mean_));
}

}  // namespace flotilla::simulation
