// A LogAudit reads the batches that one process writes to its log, and keeps what they say of each
// group. It finds an item that changes what it should only carry over or restate, and a batch that
// gives up a segment with a live record. A crash would show the same, but only before the next
// records supersede the wrong ones.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_LOG_AUDIT_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_LOG_AUDIT_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "storage/wal/log_format.h"
#include "storage/wal/log_items.h"
#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/cluster/world/log_loss_trials.h"

namespace flotilla::simulation {

class LogAudit {
 public:
  // The record outlives the audit.
  LogAudit(NodeIndex node, RunRecord& record) : node_(node), record_(record) {}

  // Takes each write to a file of the log.
  void OnWrite(uint64_t offset, std::string_view bytes);

 private:
  struct WrittenEntry {
    LogIndex index;
    Term term;
    raft::EntryKind kind = raft::EntryKind::kNoop;
    size_t payload_hash = 0;
    storage::SegmentNumber segment;
    bool is_restored = false;
  };
  // What earlier processes wrote is unknown, so each part may be missing.
  struct Group {
    std::optional<storage::GroupState> state;
    storage::SegmentNumber state_segment;
    std::optional<raft::HardState> hard_state;  // newer than that in `state`
    std::optional<LogIndex> last_index;
    std::optional<uint64_t> sequence;
    uint64_t last_not_plain = 0;       // a sequence
    std::deque<WrittenEntry> entries;  // ascending; those that this process has written
  };

  void OnBatch(const storage::BatchView& batch, std::string_view bytes,
               storage::SegmentNumber segment);
  // Returns what the item should have kept and has changed, or an empty text.
  static std::string WhatChanges(const storage::Item& item, const Group& group);
  static std::string WhatChangesInEntries(const storage::Item& item, const Group& group);
  // Returns what the line misstates, or an empty text.
  static std::string WhatIsWrong(const storage::IndexLine& line, const Group& group);
  // False if what is known of the group shows that the item is not plain.
  static bool MayBePlain(const storage::Item& item, const Group& group);
  static void Apply(const storage::Item& item, storage::SegmentNumber segment, Group& group);
  void Fail(ShardId group, const std::string& what);

  const NodeIndex node_;
  RunRecord& record_;
  std::map<uint64_t, storage::SegmentNumber> segments_;  // by salt
  std::map<ShardId, Group> groups_;
  bool has_summaries_ = false;
  LogLossTrials trials_;
};

// Audits the logs of all processes of `run` that start from now on.
void AuditLogs(ClusterRun& run);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_LOG_AUDIT_H_
