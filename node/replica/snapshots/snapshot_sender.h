// Sends snapshots of one replica's state to members that need what the log no longer has: makes a
// checkpoint, offers it, and streams its files in a window of chunks that the receiver
// acknowledges. What was acknowledged is never sent again: a lost connection costs a window.
//
//            a slot is free        described
//   queued ------------------> making -----> running --> installed, refused: removed
//      ^                                     |     ^
//      | asked for again                     |     | its turn, as queued
//      |                 peer silent or gone, leadership lost
//      '------------------ paused <----------'
//                            '--> removed, when nobody came back for it
//
// A paused transfer holds only its checkpoint. It resumes under the same id at the receiver's
// offset, which is zero if the receiver has dropped the first part.
#ifndef FLOTILLA_NODE_REPLICA_SNAPSHOTS_SNAPSHOT_SENDER_H_
#define FLOTILLA_NODE_REPLICA_SNAPSHOTS_SNAPSHOT_SENDER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/lifetime.h"
#include "node/api/transfer_meter.h"
#include "node/peer/envelope.h"
#include "node/replica/shared/replica_context.h"
#include "node/replica/snapshots/checkpoint_maker.h"
#include "node/state/applier.h"
#include "node/transfer/transfer_slots.h"
#include "raft/raft_core.h"
#include "storage/snapshot/snapshot_files.h"

namespace flotilla::node {

class SnapshotSender {
 public:
  // The transfer ended; with `ok` the peer has the state at `index`.
  using Finished = std::function<void(raft::Member to, Term term, bool ok, LogIndex index)>;

  // This node's own state could not be read, for several transfers in a row.
  using Damaged = std::function<void(const absl::Status& why)>;

  // Whether the group can do without that member's state, once this entry is applied.
  using CanSpare = std::function<bool(const raft::Member&, LogIndex)>;

  // `copy_history` is that of the applier's state, and outlives the sender.
  SnapshotSender(ShardId group, raft::Member self, Applier& applier,
                 const CopyHistory& copy_history, ReplicaContext& context, Finished finished,
                 Damaged damaged, CanSpare can_spare);
  ~SnapshotSender();

  // Resumes a transfer that a term change or a timeout interrupted, if it is still useful.
  // Otherwise removes it first, so each peer has at most one checkpoint.
  void Start(const raft::SnapshotRequest& request);
  void OnAnswer(const SnapshotAnswer& answer);
  // Repeats the offers, which also serve as keepalives, and pauses transfers whose peer has timed
  // out. Time that this node spends reading its state or waiting for its turn does not count. Ends
  // transfers to removed members and, while slots are short, pauses those to disconnected peers:
  // both would only keep others waiting.
  void Tick(const raft::Configuration& members);
  // Call when this node loses leadership. The transfers can resume if it leads again.
  void PauseAll();
  // Ends all transfers permanently.
  void AbortAll();
  // Likewise, and begins no other before that time, because checkpoints hold disk space.
  void Postpone(MonoTime until);

  // The progress of the transfer to that member, in bytes; 0 of 0 if there is none.
  LearnerProgress ProgressTo(const raft::Member& member) const;

  // The log must be kept from here: it is what the receivers of checkpoints need next.
  std::optional<LogIndex> OldestIndex() const;
  // Whether a peer has acknowledged part of a transfer that is still running.
  bool IsDelivering() const;

 private:
  struct Transfer {
    uint64_t id = 0;
    raft::Member to;
    Term term;
    std::string dir;
    // One of the node's send slots, or a place in their queue; empty while paused.
    TransferSlots::Ticket ticket;
    // Expires with the transfer.
    std::shared_ptr<bool> wanted;
    // Set when the checkpoint has been made and described; the peer is offered it then.
    std::optional<storage::SnapshotManifest> manifest;
    // Set with the manifest, because a paused transfer may outlast the state that it has copied.
    Ancestors ancestors;
    // On the bulk sequence only; shared with the job that reads.
    std::shared_ptr<storage::SnapshotReader> reader;
    // Invariant: acknowledged <= next <= total bytes.
    uint64_t acknowledged = 0;
    uint64_t next = 0;
    // A chunk is being read, or waits until the limit of bytes per second lets it go.
    bool busy = false;
    bool throttled = false;  // by that limit, at least once
    // Since when the peer has owed a reply.
    MonoTime silent_since;
    MonoTime last_sent;
    // When the peer was last connected, and both disks responded.
    MonoTime last_unhindered;
    // The receiver's offset may differ from the last one it reported.
    bool interrupted = false;
    std::optional<MonoTime> paused_since;

    bool running() const { return ticket.granted() && manifest.has_value(); }
  };

  struct Backoff {
    MonoTime until;
    Duration next_delay{0};
  };

  Transfer* Find(uint64_t id);
  Transfer* FindTo(NodeId node);
  void Queue(Transfer& transfer);
  void Begin(Transfer& transfer);
  void OnMade(uint64_t id, absl::StatusOr<storage::SnapshotManifest> manifest);
  void Offer(Transfer& transfer);
  void OnContinue(Transfer& transfer, uint64_t offset);
  // Reads and sends the next chunk while the window is open.
  void Pump(Transfer& transfer);
  void OnChunk(uint64_t id, absl::StatusOr<storage::SnapshotChunk> chunk);
  void Send(uint64_t id, storage::SnapshotChunk chunk);
  bool IsEitherDiskStalled(NodeId peer) const;
  bool ShouldYieldSlot(const Transfer& transfer, MonoTime now) const;
  void Resume(Transfer& transfer, Term term);
  void Pause(uint64_t id);
  void Finish(uint64_t id, bool ok);
  void FailAndBackOff(uint64_t id);
  void GiveUp(uint64_t id, const absl::Status& why);

  const ShardId group_;
  const raft::Member self_;
  const CopyHistory& copy_history_;
  ReplicaContext& context_;
  const Finished finished_;
  const Damaged damaged_;
  const CanSpare can_spare_;
  // Transfers since the last good one for which the state could not be read.
  int unreadable_ = 0;
  std::unique_ptr<Sequence> bulk_;
  CheckpointMaker checkpoints_;
  // At most one to each node.
  std::map<uint64_t, Transfer> transfers_;
  // For the members whose last transfer has failed.
  std::map<ReplicaId, Backoff> backoffs_;
  MonoTime postponed_until_ = MonoTime::min();
  Lifetime lifetime_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_SNAPSHOTS_SNAPSHOT_SENDER_H_
