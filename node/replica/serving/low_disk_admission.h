// The rules by which a replica admits writes and entries while disks are low: it takes what frees
// space, as fast as it can flush it (docs/reference/storage.md#full-disks). ReplicaRequests owns
// this object and calls it on the node's executor.
#ifndef FLOTILLA_NODE_REPLICA_SERVING_LOW_DISK_ADMISSION_H_
#define FLOTILLA_NODE_REPLICA_SERVING_LOW_DISK_ADMISSION_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "kv/command.h"
#include "node/replica/shared/replica_shared.h"
#include "node/requests/pending_request.h"

namespace flotilla::node {

class LowDiskAdmission {
 public:
  using Queue = std::function<void(PendingWrite, kv::LazyCommand&)>;
  using Read = std::function<void(PendingRead)>;

  // Admitted writes go to `queue`. `read` serves the reads that measure a write.
  LowDiskAdmission(ReplicaShared& shared, Queue queue, Read read)
      : shared_(shared), queue_(std::move(queue)), read_(std::move(read)) {}

  void Tick();
  // Whether a leader must pass its writes through Refuse and Admit.
  bool IsInForce() const;
  std::optional<Error> Refuse(kv::LazyCommand& command) const;
  // Whether a leader has begun to refuse writes that need space since the last call.
  bool HasJustFilled();
  // Answers the write or queues it, perhaps later.
  void Admit(PendingWrite write, kv::LazyCommand& command);
  // Returns the refusal if there is no room to write so many stored bytes again.
  std::optional<Error> TakeRoomToRewrite(uint64_t bytes);
  // Returns false if a follower must drop the message. It may also remove the message's last
  // entries. In both cases the leader sends them again.
  bool TakeRoomToAppend(raft::Message& message);

 private:
  // Whether this node, or every majority of the shard, lacks space. Refusal says which.
  bool IsFull() const;
  Error Refusal() const;
  bool LacksMajorityWithSpace() const;
  // Whether the peer can be expected to acknowledge a new entry soon.
  bool KeepsUp(const raft::PeerProgress& peer) const;
  // Adds what the calls would write again to `bytes`, and queues the write if there is room.
  void MeasureRewrites(PendingWrite write, std::vector<kv::redis::Call> calls, uint64_t bytes);

  ReplicaShared& shared_;
  ReplicaContext& context_ = shared_.context;
  const Queue queue_;
  const Read read_;
  bool was_full_ = false;
  // The last term whose leader was told where this log ends, although no entry had room.
  Term reported_term_;
  // This leader's commit index at the last two samples. Both are none on a follower.
  LogIndex older_commit_;
  LogIndex newer_commit_;
  MonoTime next_sample_at_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_SERVING_LOW_DISK_ADMISSION_H_
