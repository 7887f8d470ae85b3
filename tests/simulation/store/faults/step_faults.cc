#include "tests/simulation/store/faults/step_faults.h"

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>

#include "base/bytes.h"
#include "kv/command.h"
#include "kv/metadata/metadata.h"

namespace flotilla::simulation::store {

namespace {

using std::chrono::milliseconds;

template <typename... Steps>
bool IsForwarded(const node::PeerItem& item) {
  const auto* const write = std::get_if<node::ForwardedWrite>(&item);
  return write != nullptr &&
         ((kv::TagNumberOf(View(write->request.command)) == Steps::kTags[0].number) || ...);
}

bool IsAppendOfShard(const node::PeerItem& item) {
  const auto* const message = std::get_if<raft::Message>(&item);
  return message != nullptr && message->group != kv::kMetadataShard &&
         std::holds_alternative<raft::AppendRequest>(message->body);
}

}  // namespace

StepFaults::StepFaults(ClusterRun& run) : run_(run) {
  if (run.world.Stream("step faults").Chance(1, 2)) {
    run.faults.Add("lost finishes", milliseconds(2'000),
                   [this](Random& random) { LoseFinishes(random); });
  } else {
    run.faults.Add("delayed steps", milliseconds(1'000),
                   [this](Random& random) { DelaySteps(random); });
  }
}

void StepFaults::AddLostReads() {
  run_.faults.Add("lost reads", milliseconds(2'000), [this](Random& random) {
    const Duration end = run_.world.now() + milliseconds(random.Between(1'000, 5'000));
    const uint64_t reader = random.Below(run_.host->size());
    if (!run_.faults.Begin("loss of reads")) return;
    traffic_.Lose([=, this](NodeIndex from, NodeIndex, const node::PeerItem& item) {
      const MessageKind kind = KindOf(item);
      return Lasts(end) && from == reader &&
             (kind == MessageKind::kForwardedRead || kind == MessageKind::kReadIndexRequest);
    });
  });
}

void StepFaults::ProlongLocks(Duration end, Random& random) {
  const bool loses_prepares = random.Chance(1, 3);
  traffic_.Lose([=, this](NodeIndex, NodeIndex, const node::PeerItem& item) {
    if (IsForwarded<kv::PrepareTxn>(item)) return loses_prepares && Lasts(end);
    if (!IsForwarded<kv::FinishTxn, kv::ReleaseHold>(item)) return false;
    const ShardId shard = std::get<node::ForwardedWrite>(item).request.target.shard;
    const bool is_child = shard.value() > run_.options.node.initial_shards;
    return Lasts(end + milliseconds(is_child ? 2'000 : 0));
  });
}

void StepFaults::HideSplits(Duration end) {
  const std::optional<NodeIndex> lagging = run_.host->LeaderOf(ShardId(1));
  traffic_.Lose([=, this](NodeIndex, NodeIndex to, const node::PeerItem& item) {
    const MessageKind kind = KindOf(item);
    return Lasts(end) && to == lagging &&
           (kind == MessageKind::kAppend || kind == MessageKind::kMetadataUpdate);
  });
}

void StepFaults::LoseUntil(Duration end, MessageKind kind) {
  run_.record.Mark("cluster.one_kind_of_message_lost");
  traffic_.Lose([=, this](NodeIndex, NodeIndex, const node::PeerItem& item) {
    return run_.world.now() < end && KindOf(item) == kind;
  });
}

void StepFaults::LoseFinishes(Random& random) {
  const Duration end = run_.world.now() + milliseconds(random.Between(1'000, 4'000));
  const uint64_t lagging = random.Below(run_.host->size() + 1);
  if (!run_.faults.Begin("loss of finishes")) return;
  run_.record.Mark("txn.finishes_lost");
  traffic_.Lose([=, this](NodeIndex, NodeIndex to, const node::PeerItem& item) {
    return Lasts(end) &&
           (IsForwarded<kv::FinishTxn>(item) || (to == lagging && IsAppendOfShard(item)));
  });
}

void StepFaults::DelaySteps(Random& random) {
  const Duration end = run_.world.now() + milliseconds(random.Between(500, 3'000));
  const auto delays = std::make_shared<Random>(random.Split());
  if (!run_.faults.Begin("delay of steps")) return;
  traffic_.Lose([=, this](NodeIndex from, NodeIndex to, const node::PeerItem& item) {
    const bool is_of_hold = IsForwarded<kv::HoldRanges, kv::ReleaseHold>(item);
    const bool is_step = is_of_hold || IsForwarded<kv::PrepareTxn, kv::FinishTxn>(item);
    if (!Lasts(end) || !is_step || delays->Chance(1, 2)) return false;
    // A hold lasts for 250 ms.
    const bool is_long = is_of_hold || delays->Chance(1, 20);
    DeliverAfter(delays->Exponential(milliseconds(is_long ? 400 : 30)), from, to, item);
    return true;
  });
}

void StepFaults::DeliverAfter(Duration delay, NodeIndex from, NodeIndex to,
                              const node::PeerItem& item) {
  run_.record.Mark("txn.step_delayed");
  node::EnvelopeWriter writer;
  writer.Add(item, MonoTime());
  const auto deliver = [this, from, to, envelope = writer.Take(),
                        life = run_.host->machine(from).life()] {
    // The sender's next process would take the answer for that of another request.
    if (run_.host->machine(from).life() != life) return;
    run_.host->node(to)->OnPeerMessage(NodeOf(from), node::PeerChannel::kAppend, envelope);
  };
  run_.After(delay, [this, to, deliver] {
    if (run_.host->node(to) != nullptr) run_.host->machine(to).executor().Post(deliver);
  });
}

}  // namespace flotilla::simulation::store
