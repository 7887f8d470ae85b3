// Moves the revisions of shards past those that a lost history has given out (decision 55).
// Versions, fencing tokens and the cursors of watches are all revisions, and clients may still hold
// those of the lost history.
#ifndef FLOTILLA_NODE_REVISION_SKIPPER_H_
#define FLOTILLA_NODE_REVISION_SKIPPER_H_

#include <cstdint>
#include <list>

#include "base/lifetime.h"
#include "node/replica/shared/replica_context.h"
#include "sharding/slot.h"

namespace flotilla::node {

class RevisionSkipper {
 public:
  explicit RevisionSkipper(ReplicaContext& context) : context_(context) {}

  // Returns a revision beyond all those of the history in which a replica has applied `applied`.
  static uint64_t RevisionBeyond(uint64_t applied, WallTime now);

  // Has each shard that owns any of the slots skip to the revision, however long that takes.
  void Add(sharding::SlotRange slots, uint64_t revision);
  void Tick();

 private:
  struct Job {
    sharding::SlotRange slots;  // that are left
    uint64_t revision = 0;
    MonoTime due_at{};  // max: its request is under way
  };
  using Jobs = std::list<Job>;

  void OnReply(Jobs::iterator job, const WriteReply& reply);

  ReplicaContext& context_;
  Jobs jobs_;
  Lifetime lifetime_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REVISION_SKIPPER_H_
