// Batches that are being filled while the disk is busy, in LSN order. Records are encoded straight
// into the newest one, so a payload is copied once on its way to the disk.
//
// Lives on the home executor, owned by the log. Not thread-safe.
#ifndef FLOTILLA_STORAGE_WAL_LOG_BATCH_QUEUE_H_
#define FLOTILLA_STORAGE_WAL_LOG_BATCH_QUEUE_H_

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "base/executor.h"
#include "base/ids.h"

namespace flotilla::storage {

struct PendingBatch {
  Lsn lsn;
  std::string bytes;  // room for the header, then items
  uint32_t item_count = 0;
  // It has an item that changes a group: a later batch must vouch for it.
  bool has_records = false;
  // The stream's totals before this batch; see BatchHeader.
  uint64_t lifecycle_items = 0;
  uint64_t groups = 0;
  // Set once a caller waits for the batch or it is full. Until then it collects more records.
  bool must_write = false;
  // Records and entries whose callers wait: the measure of load.
  uint64_t waiting = 0;
  std::vector<Task> callbacks;
};

class BatchQueue {
 public:
  // Called for each new batch, with the group of each record in the previous one. It may add items
  // to back().
  using Opened = absl::AnyInvocable<void(std::vector<ShardId>& previous)>;

  // Batches are closed once they have a record and `max_batch_bytes`. `next` is the first batch's
  // LSN.
  BatchQueue(uint64_t max_batch_bytes, Lsn next, uint64_t lifecycle_items, uint64_t groups,
             Opened opened);

  // The batch to add to: the newest, or a new one when there is none or it is full.
  PendingBatch& Open();
  // Call after adding a record to the batch that Open returned. `is_first`: its group's first.
  void CountRecord(ShardId group, bool is_lifecycle, bool is_first);
  // The same for an item that is no record (see IsRecord).
  void CountOtherItem() { ++batches_.back().item_count; }

  bool empty() const { return batches_.empty(); }
  size_t size() const { return batches_.size(); }
  PendingBatch& front() { return batches_.front(); }
  PendingBatch& back() { return batches_.back(); }
  PendingBatch& operator[](size_t i) { return batches_[i]; }
  PendingBatch Pop();
  void Clear();
  uint64_t bytes() const;

  // Gives a written batch's buffers back, so that a steady load allocates none.
  void Reuse(std::string bytes, std::vector<Task> callbacks);

 private:
  const uint64_t max_batch_bytes_;
  std::deque<PendingBatch> batches_;
  Lsn next_lsn_;
  uint64_t lifecycle_items_;
  uint64_t groups_;
  Opened opened_;
  std::vector<ShardId> groups_of_newest_;
  std::string spare_bytes_;
  std::vector<Task> spare_callbacks_;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_WAL_LOG_BATCH_QUEUE_H_
