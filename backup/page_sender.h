// Brings the steps and rows of a restore to the shards of the new cluster, which may split
// meanwhile.
#ifndef FLOTILLA_BACKUP_PAGE_SENDER_H_
#define FLOTILLA_BACKUP_PAGE_SENDER_H_

#include <cstdint>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "backup/cluster.h"
#include "backup/session_merge.h"

namespace flotilla::backup {

class PageSender {
 public:
  PageSender(Cluster& cluster, Cluster::Layout layout, uint64_t restore_id);

  // Has every shard take a step without rows. kFailedPrecondition says why one is unfit.
  absl::Status TellAll(const kv::RestorePage& step);
  // kFailedPrecondition when the cluster takes only smaller keys or values.
  absl::Status CheckLimits(const kv::Limits& needed);
  // Whether a shard has answered that this restore is yet to end there.
  bool met_unfinished() const { return met_unfinished_; }

  // Rows wait until a page is full. Those of one key arrive in the order of the calls.
  absl::Status Add(uint32_t database, kv::RestorePage::Key key);
  absl::Status Add(kv::RestorePage::Field field);
  absl::Status Flush();

  absl::Status Send(const SessionMerge& sessions);

 private:
  struct Buffer {
    kv::RestorePage page;
    size_t bytes = 0;
  };
  using ShardWork = absl::FunctionRef<absl::Status(const sharding::ShardDescriptor&)>;

  Buffer& BufferOf(std::string_view key);
  absl::Status Count(Buffer& buffer, size_t bytes);
  absl::Status Flush(Buffer& buffer);
  // Runs `work` for the shards that have slots of the slot range, and again for those of a split
  // one.
  absl::Status ForEachShard(const sharding::SlotRange& slot_range, ShardWork work);
  absl::Status Send(const sharding::ShardDescriptor& shard, kv::RestorePage page);

  Cluster& cluster_;
  Cluster::Layout layout_;
  const uint64_t restore_id_;
  // One for each slot range of the first layout, in the order of the ring.
  std::vector<Buffer> buffers_;
  size_t buffered_bytes_ = 0;
  bool met_unfinished_ = false;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_PAGE_SENDER_H_
