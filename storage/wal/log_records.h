// What a record does: to the group in memory, and as an item in a batch. Both at once, so that they
// cannot differ. No I/O.
#ifndef FLOTILLA_STORAGE_WAL_LOG_RECORDS_H_
#define FLOTILLA_STORAGE_WAL_LOG_RECORDS_H_

#include <map>
#include <vector>

#include "base/ids.h"
#include "storage/log.h"
#include "storage/wal/log_batch_queue.h"
#include "storage/wal/log_group.h"

namespace flotilla::storage {

// Each adds one item to the queue's open batch and brings `group` up to date. Preconditions are
// those of the records (log.h), checked.
void WriteAppend(ShardId id, const AppendRecord& record, LogGroup& group, BatchQueue& queue);
void WriteCompact(ShardId id, CompactRecord record, LogGroup& group, BatchQueue& queue);
void WriteSnapshot(ShardId id, SnapshotRecord record, LogGroup& group, BatchQueue& queue);
void WriteGeneration(ShardId id, GenerationRecord record, LogGroup& group, BatchQueue& queue);
void WriteCopyHistory(ShardId id, CopyHistoryRecord record, LogGroup& group, BatchQueue& queue);
void WriteSuspect(ShardId id, LogGroup& group, BatchQueue& queue);
void WriteTombstone(ShardId id, const TombstoneRecord& record, LogGroup& group, BatchQueue& queue);

// Writes live entries again, which keep their places in the group's log. They must be ascending.
void WriteRestore(ShardId id, const std::vector<raft::Entry>& entries, LogGroup& group,
                  BatchQueue& queue);

// Writes all that is known of the group again: its state and `entries`, which are all of its live
// entries but for lost ones. A group without a replica is its tombstone; a suspect one stays
// suspect.
void WriteRewrite(ShardId id, const std::vector<raft::Entry>& entries, LogGroup& group,
                  BatchQueue& queue);

// The following items change nothing. They have no waiter, and need no later batch to vouch for
// them.

// Records each group's position.
void WriteIndexRecord(const std::map<ShardId, LogGroup>& groups, bool with_tails,
                      BatchQueue& queue);
// Adds all that is known of the group but its commands to the newest batch, even if that is full.
void WriteRestatement(ShardId id, const LogGroup& group, BatchQueue& queue);
// Begins a new batch with what recovery needs if the previous one is lost: a restatement or a line
// for each group that had a record there. `previous` lists those, in any order.
void WriteSummary(std::vector<ShardId>& previous, std::map<ShardId, LogGroup>& groups,
                  BatchQueue& queue);

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_WAL_LOG_RECORDS_H_
