// Checks that a follower accepts no entries while its log waits for a segment. They would hold up
// the records that release space.
#ifndef FLOTILLA_TESTS_SIMULATION_SPACE_WAITING_LOG_JUDGE_H_
#define FLOTILLA_TESTS_SIMULATION_SPACE_WAITING_LOG_JUDGE_H_

#include <algorithm>
#include <string_view>
#include <utility>

#include "node/api/status.h"
#include "tests/simulation/run_record.h"

namespace flotilla::simulation {

class WaitingLogJudge {
 public:
  // The entries of a new leader may have to pass, so only the terms of `first` are judged.
  WaitingLogJudge(RunRecord& record, node::NodeStatus first)
      : record_(record), first_(std::move(first)) {}

  void OnLogged(std::string_view event) {
    if (event == "log_disk_full") lacks_segment_ = true;
    if (event == "log_space_returned") lacks_segment_ = was_waiting_ = false;
  }

  void OnStatus(node::NodeStatus now) {
    if (was_waiting_ && now.log.durable_lsn == previous_.log.durable_lsn) {
      record_.Mark("space.log_waits_for_segment");
      for (const node::ReplicaStatus& replica : now.replicas) {
        const raft::RaftStatus before = RaftStatusOf(previous_, replica.shard);
        if (replica.raft.term == RaftStatusOf(first_, replica.shard).term &&
            before.role == raft::Role::kFollower && before.term == replica.raft.term &&
            replica.raft.last_index > before.last_index) {
          record_.Fail("a follower accepts entries while its log waits for a segment");
        }
      }
    }
    was_waiting_ = lacks_segment_ && now.log.queued_bytes > 0;
    previous_ = std::move(now);
  }

 private:
  static raft::RaftStatus RaftStatusOf(const node::NodeStatus& node, ShardId shard) {
    const auto found = std::ranges::find(node.replicas, shard, &node::ReplicaStatus::shard);
    return found != node.replicas.end() ? found->raft : raft::RaftStatus();
  }

  RunRecord& record_;
  const node::NodeStatus first_;
  node::NodeStatus previous_;
  bool lacks_segment_ = false;
  bool was_waiting_ = false;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_SPACE_WAITING_LOG_JUDGE_H_
