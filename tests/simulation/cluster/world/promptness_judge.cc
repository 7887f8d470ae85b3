#include "tests/simulation/cluster/world/promptness_judge.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <string>

#include "node/node.h"
#include "raft/quorum.h"
#include "storage/wal/log_format.h"
#include "tests/simulation/cluster/promptness.h"

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// After a fault the cluster gets this time for elections and new connections, in addition to the
// time for catching up.
constexpr Duration kSettling = seconds(1);
constexpr int kElections = 2;
// A request may take this long, in addition to its hops and syncs, after a fault or while a server
// stops. The slowest of 248 measured stops took 270 ms.
constexpr Duration kServing = milliseconds(500);
constexpr int kStepsOfARequest = 30;
// One delay in 400 exceeds this multiple of its mean.
constexpr int kTail = 6;

std::string InMilliseconds(Duration time) { return std::to_string(time / milliseconds(1)) + " ms"; }

}  // namespace

void PromptnessJudge::NoteChange(const char* what) {
  changes_.push_back({.what = what, .at = run_.world.now(), .majorities = std::nullopt});
  LookForMajorities(changes_.size());
}

void PromptnessJudge::EndPromptness() {
  run_.promptness->Stop();
  promptness_ended_ = run_.world.now();
}

// The cluster must answer at its usual speed once it has settled and majorities have caught up.
// Requests that begin shortly before the next change are left out.
void PromptnessJudge::JudgePromptness() {
  const Duration limit = ServingTime() + ElectionTime();
  for (size_t i = 0; i < changes_.size(); ++i) {
    if (!changes_[i].majorities.has_value()) continue;
    const Duration from = std::max(changes_[i].at + SettlingTime(), *changes_[i].majorities);
    const Duration next = i + 1 < changes_.size() ? changes_[i + 1].at : promptness_ended_;
    if (from + limit >= next) continue;
    run_.record.Mark("cluster.promptness_judged");
    const Promptness::Wait wait = run_.promptness->Longest(from, next - limit);
    if (wait.time <= limit) continue;
    run_.record.Fail("promptness: " + wait.what + " waits for " + InMilliseconds(wait.time) +
                     ", begun " + InMilliseconds(wait.begun - changes_[i].at) +
                     " after the last fault (" + changes_[i].what + "), and " +
                     InMilliseconds(limit) + " are enough");
  }
}

void PromptnessJudge::JudgeOrderlyStop(NodeIndex node, Duration begin) {
  const Promptness::Wait wait = run_.promptness->Longest(begin, run_.world.now());
  const Duration limit = ServingTime();
  if (wait.time > limit) {
    run_.record.Fail("promptness: while node " + std::to_string(node) + " stops in order " +
                     wait.what + " waits for " + InMilliseconds(wait.time) + ", and " +
                     InMilliseconds(limit) + " are enough");
  }
}

// A disk call that began before the healing may last as long as the longest stall.
Duration PromptnessJudge::DisksHealed() const {
  const bool disks_stall = run_.options.machine.disk.stall > 0;
  return changes_.front().at + (disks_stall ? kLongestStall : Duration::zero());
}

Duration PromptnessJudge::SettlingTime() const { return kSettling + kElections * ElectionTime(); }

// Each write takes a block of every log. A replica that is far behind catches up only if it
// receives data faster than clients write, and a log fits its budget only if clients do not fill
// the budget between two of the node's checks.
Duration PromptnessJudge::SpareWrites() const {
  const auto time_for = [](uint64_t blocks, uint64_t bytes_per_second) -> Duration {
    if (bytes_per_second == 0) return {};
    return blocks * storage::kLogBlockBytes * Duration(seconds(1)) / bytes_per_second;
  };
  const node::NodeOptions& node = run_.options.node;
  return std::max(time_for(8, node.snapshot_bytes_per_second), time_for(4, node.log.budget_bytes));
}

void PromptnessJudge::LookForMajorities(size_t change) {
  if (change != changes_.size() || promptness_ended_ != Duration::zero()) return;
  if (run_.world.now() >= std::max(DisksHealed(), supervisor_.noticed_at()) && HaveMajorities()) {
    changes_.back().majorities = run_.world.now();
  } else {
    run_.After(milliseconds(20), [this, change] { LookForMajorities(change); });
  }
}

// A group can serve once a majority has caught up, even if other replicas still lag.
bool PromptnessJudge::HaveMajorities() const {
  const std::vector<ShardId> groups = shards_.Groups();
  return std::all_of(groups.begin(), groups.end(), [this](ShardId group) {
    std::map<ReplicaId, LogIndex> reached;
    std::optional<raft::RaftStatus> leader;
    for (const NodeIndex node : supervisor_.core()) {
      const std::optional<node::ReplicaStatus> replica = run_.host->ReplicaOf(node, group);
      if (!replica.has_value() || replica->failed) continue;
      reached[replica->raft.self.replica] = replica->raft.last_index;
      if (replica->raft.role == raft::Role::kLeader) leader = replica->raft;
    }
    return leader.has_value() && leader->applied == leader->commit &&
           raft::IsQuorum(leader->configuration, [&](ReplicaId replica) {
             const auto found = reached.find(replica);
             return found != reached.end() && found->second >= leader->commit;
           });
  });
}

Duration PromptnessJudge::ElectionTime() const {
  return run_.options.node.tick * run_.options.node.raft.election_timeout_ticks;
}

// Each hop and each sync of a request draws its own delay.
Duration PromptnessJudge::ServingTime() const {
  const SimMachineOptions& machine = run_.options.machine;
  const Duration step = machine.disk.sync_latency_mean + machine.disk.write_latency_mean +
                        machine.work_delay_mean + machine.done_delay_mean +
                        machine.executor.post_delay_mean + machine.executor.timer_delay_mean;
  // A shard that splits may have to wait until its engine has flushed and reported the flush.
  const Duration flush =
      run_.options.engine.flush_delay_mean + run_.options.engine.report_delay_mean;
  return kServing + kStepsOfARequest * step + kTail * flush;
}

}  // namespace flotilla::simulation
