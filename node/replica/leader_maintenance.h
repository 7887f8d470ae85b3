// The commands that a shard's leader proposes by itself. It reaps expired keys, trims the history,
// sweeps after a split, and raises the shard's size limits to the cluster's. Each job has its own
// pace, and at most one command under way. The replica owns this object.
#ifndef FLOTILLA_NODE_REPLICA_LEADER_MAINTENANCE_H_
#define FLOTILLA_NODE_REPLICA_LEADER_MAINTENANCE_H_

#include <array>
#include <cstdint>
#include <optional>

#include "node/replica/serving/replica_requests.h"
#include "node/replica/shared/replica_shared.h"
#include "node/replica/split/shard_splitter.h"
#include "node/state/history_pace.h"
#include "node/state/reap_pace.h"
#include "node/state/sweep_pace.h"

namespace flotilla::node {

class LeaderMaintenance {
 public:
  LeaderMaintenance(ReplicaShared& shared, ReplicaRequests& requests, const ShardSplitter& splitter)
      : shared_(shared), requests_(requests), splitter_(splitter) {}
  ~LeaderMaintenance() { context_.env.executor.Cancel(reap_timer_); }

  // Says when a job looks for work.
  enum Occasion : uint8_t { kTurn = 1 << 0, kTick = 1 << 1, kNewLimits = 1 << 2 };
  void ProposeWhenDue(Occasion occasion);
  void OnStateReplaced() { sweep_pace_ = {}; }

 private:
  struct Job {
    uint8_t occasions;
    std::optional<kv::Operation> (LeaderMaintenance::*next)();  // nullopt: nothing is due
    void (LeaderMaintenance::*on_reply)(const WriteReply&) = nullptr;
    bool is_running = false;
  };

  std::optional<kv::Operation> NextReap();
  std::optional<kv::Operation> NextTrim();
  std::optional<kv::Operation> NextSweep();
  std::optional<kv::Operation> NextRaise();
  void OnReaped(const WriteReply& reply) { reap_pace_.EndPage(reply.result.deleted); }
  void OnTrimmed(const WriteReply& reply);
  void OnSwept(const WriteReply& reply);

  ReplicaShared& shared_;
  ReplicaContext& context_ = shared_.context;
  ReplicaRequests& requests_;
  const ShardSplitter& splitter_;
  std::array<Job, 4> jobs_{{
      {kTurn, &LeaderMaintenance::NextReap, &LeaderMaintenance::OnReaped},
      {kTurn, &LeaderMaintenance::NextTrim, &LeaderMaintenance::OnTrimmed},
      // At most one page a tick, because clients come first.
      {kTick, &LeaderMaintenance::NextSweep, &LeaderMaintenance::OnSwept},
      {kTick | kNewLimits, &LeaderMaintenance::NextRaise},
  }};
  ReapPace reap_pace_{shared_.Now()};
  TimerId reap_timer_ = 0;
  HistoryPace history_pace_;
  SweepPace sweep_pace_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_LEADER_MAINTENANCE_H_
