// How promptly the cluster serves once a fault is over, and while servers stop in order.
#include <algorithm>
#include <string>
#include <vector>

#include "raft/quorum.h"
#include "storage/wal/log_format.h"
#include "tests/simulation/cluster/cluster_world.h"

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// After a fault, beside what it takes to catch up: for elections, and for connections to be made
// anew.
constexpr Duration kSettling = seconds(1);
constexpr int kElections = 2;
// Of what a request may take then, or while a server stops, beside its hops and syncs. Of 248 stops
// that were measured the slowest took 270 ms.
constexpr Duration kServing = milliseconds(500);
constexpr int kStepsOfARequest = 30;
// So many times its mean takes one delay in 400.
constexpr int kTail = 6;
constexpr Duration kStopLimit = seconds(10);

std::string InMilliseconds(Duration time) { return std::to_string(time / milliseconds(1)) + " ms"; }

}  // namespace

void ClusterWorld::NoteChange(const char* what) {
  changes_.push_back({.what = what, .at = world_.now(), .majorities = std::nullopt});
  LookForMajorities(changes_.size());
}

void ClusterWorld::LookForMajorities(size_t change) {
  if (change != changes_.size() || promptness_ended_ != Duration::zero()) return;
  if (world_.now() >= DisksHealed() && HaveMajorities()) {
    changes_.back().majorities = world_.now();
  } else {
    After(milliseconds(20), [this, change] { LookForMajorities(change); });
  }
}

// What a disk was doing when it was healed may take as long as any stall.
Duration ClusterWorld::DisksHealed() const {
  const bool disks_stall = options_.machine.disk.stall > 0;
  return changes_.front().at + (disks_stall ? kLongestStall : Duration::zero());
}

// Nothing is in the way of requests then, whoever else still catches up.
bool ClusterWorld::HaveMajorities() const {
  const std::vector<ShardId> groups = Groups();
  return std::all_of(groups.begin(), groups.end(), [this](ShardId group) {
    std::map<ReplicaId, LogIndex> reached;
    std::optional<raft::RaftStatus> leader;
    for (const NodeIndex node : core_) {
      const std::optional<node::ReplicaStatus> replica = host_->ReplicaOf(node, group);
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

// Each write takes a block of every log, and a replica that is far behind gets there only if less
// is written than is sent to it.
Duration ClusterWorld::SpareWrites() const {
  const uint64_t bytes_per_second = options_.node.snapshot_bytes_per_second;
  if (bytes_per_second == 0) return {};
  return 8 * storage::kLogBlockBytes * seconds(1) / bytes_per_second;
}

void ClusterWorld::EndPromptness() {
  promptness_->Stop();
  promptness_ended_ = world_.now();
}

Duration ClusterWorld::ElectionTime() const {
  return options_.node.tick * options_.node.raft.election_timeout_ticks;
}

Duration ClusterWorld::SettlingTime() const { return kSettling + kElections * ElectionTime(); }

// For a request that all are ready for: what its hops and syncs take, each of which is drawn anew.
Duration ClusterWorld::ServingTime() const {
  const SimMachineOptions& machine = options_.machine;
  const Duration step = machine.disk.sync_latency_mean + machine.disk.write_latency_mean +
                        machine.work_delay_mean + machine.done_delay_mean +
                        machine.executor.post_delay_mean + machine.executor.timer_delay_mean;
  // A shard that is split may have to wait until its engine has written all and said so.
  const Duration flush = options_.engine.flush_delay_mean + options_.engine.report_delay_mean;
  return kServing + kStepsOfARequest * step + kTail * flush;
}

// Who asks once a fault has been over for long enough, and majorities have caught up, is answered
// as if there had been none. What comes too short before the next change says nothing.
void ClusterWorld::JudgePromptness() {
  const Duration limit = ServingTime() + ElectionTime();
  for (size_t i = 0; i < changes_.size(); ++i) {
    if (!changes_[i].majorities.has_value()) continue;
    const Duration from = std::max(changes_[i].at + SettlingTime(), *changes_[i].majorities);
    const Duration next = i + 1 < changes_.size() ? changes_[i + 1].at : promptness_ended_;
    if (from + limit >= next) continue;
    record_.Mark("cluster.promptness_judged");
    const Promptness::Wait wait = promptness_->Longest(from, next - limit);
    if (wait.time <= limit) continue;
    record_.Fail("promptness: " + wait.what + " waits for " + InMilliseconds(wait.time) +
                 ", begun " + InMilliseconds(wait.begun - changes_[i].at) +
                 " after the last fault (" + changes_[i].what + "), and " + InMilliseconds(limit) +
                 " are enough");
  }
}

bool ClusterWorld::RestartInTurn() {
  if (record_.failed() || core_.size() < options_.machines() || random_.Chance(1, 2)) return true;
  RunUntil(std::max(world_.now(), DisksHealed() + SettlingTime()));
  std::vector<NodeIndex> order = core_;
  random_.Shuffle(order);
  for (const NodeIndex node : order) {
    if (atlas_->damaged(node) || !CanSpare({node})) continue;
    if (!RestartInOrder(node) || !AwaitConvergence()) return false;
  }
  return true;
}

// Its shards are handed over: nobody waits for an election, nor for the process to begin again.
bool ClusterWorld::RestartInOrder(NodeIndex node) {
  NoteChange("a server was stopped");
  record_.Mark("cluster.restarted_in_turn");
  record_.Trace("stops in order: node " + std::to_string(node));
  const Duration begin = world_.now();
  const uint64_t life = host_->machine(node).life();
  host_->StopInOrder(node, kStopLimit);
  while (host_->machine(node).life() == life || host_->node(node) == nullptr) {
    if (world_.now() >= begin + 2 * kStopLimit) {
      record_.Fail("liveness: node " + std::to_string(node) + " does not stop in order");
    }
    if (record_.failed()) return false;
    RunUntil(world_.now() + milliseconds(20));
  }
  NoteChange("a server began again");
  // With very small limits a leader is often refused its hand-over.
  const raft::RaftOptions& raft = options_.node.raft;
  if (raft.max_transfer_lag < raft::RaftOptions().max_transfer_lag) return true;
  const Promptness::Wait wait = promptness_->Longest(begin, world_.now());
  const Duration limit = ServingTime();
  if (wait.time > limit) {
    record_.Fail("promptness: while node " + std::to_string(node) + " stops in order " + wait.what +
                 " waits for " + InMilliseconds(wait.time) + ", and " + InMilliseconds(limit) +
                 " are enough");
  }
  return !record_.failed();
}

}  // namespace flotilla::simulation
