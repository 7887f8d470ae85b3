// Receives a snapshot for one replica: builds the directory of the next generation from chunks and
// hands it over when every file has been verified and synced. One transfer at a time; a newer offer
// replaces an older one. Until the log names the generation, the directory is garbage.
//
// The receiver keeps partial data for a while when the sender falls silent. If the sender returns
// with the same transfer (same id and manifest), the transfer resumes. A restart discards the data.
#ifndef FLOTILLA_NODE_REPLICA_SNAPSHOTS_SNAPSHOT_RECEIVER_H_
#define FLOTILLA_NODE_REPLICA_SNAPSHOTS_SNAPSHOT_RECEIVER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "base/ids.h"
#include "base/lifetime.h"
#include "node/peer/envelope.h"
#include "node/replica/shared/replica_context.h"
#include "node/replica/shared/replica_phase.h"
#include "node/state/leaving_dirs.h"
#include "node/transfer/transfer_slots.h"
#include "storage/snapshot/snapshot_files.h"

namespace flotilla::node {

class SnapshotReceiver {
 public:
  using Received = std::function<void(ReceivedSnapshot)>;

  // Drops the replica's tables to make room, or returns false.
  using DropTables = std::function<bool()>;

  SnapshotReceiver(ShardId group, ReplicaContext& context, Received received,
                   DropTables drop_tables);
  ~SnapshotReceiver();

  // Precondition: the offer is for this replica and is ahead of its state.
  void OnOffer(const SnapshotOffer& offer, const storage::SnapshotManifest& manifest);
  void OnData(SnapshotData data);
  // The received snapshot is live: tells the sender, and forgets it.
  void Installed();
  // Rejects the snapshot: tells the sender, forgets the transfer and removes its directory.
  void Discard(SnapshotAnswer::Kind kind);
  // Times out a silent sender: first frees its slot, later deletes its data.
  void Tick();
  // Whether a sender has been heard from lately.
  bool IsActive() const;
  // The generation that is about to become live, or none. The log may refer to it, so a caller that
  // removes the replica must remove it too.
  Generation finishing() const {
    return transfer_.has_value() && transfer_->finishing ? transfer_->generation : Generation();
  }

 private:
  struct Transfer {
    uint64_t id = 0;
    NodeId from;
    Term term;
    storage::SnapshotManifest manifest;
    Ancestors ancestors;
    LogHistory history;
    bool may_drop_tables = false;  // as of the latest offer
    Generation generation;
    // One of the node's receive slots, or a place in their queue; empty after a timeout.
    TransferSlots::Ticket ticket;
    // On the bulk sequence only; shared with its jobs. Null until it was first granted a slot.
    std::shared_ptr<storage::SnapshotWriter> writer;
    // Invariant: written <= queued, the end of the data given to the writer. The bytes in between
    // are in memory. The sender's window bounds them, because only written bytes are acknowledged.
    uint64_t written = 0;
    uint64_t queued = 0;
    bool finishing = false;
    MonoTime heard;
    // After this much silence, the slot goes to a transfer that waits for it.
    Duration patience{0};
  };

  bool IsSame(const SnapshotOffer& offer, const storage::SnapshotManifest& manifest) const;
  // Asks for a slot and tells the sender whether there is one.
  void Queue();
  void StartWriting();
  void OnStarted(uint64_t id, const absl::Status& status, bool fits_without_tables);
  void Answer(SnapshotAnswer::Kind kind);
  void RemoveDir();
  void OnWritten(uint64_t id, const absl::Status& status, uint64_t written);
  void FinishWriting();

  const ShardId group_;
  ReplicaContext& context_;
  const Received received_;
  const DropTables drop_tables_;
  LeavingDirs leaving_;
  std::unique_ptr<Sequence> bulk_;
  std::optional<Transfer> transfer_;
  Lifetime lifetime_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_SNAPSHOTS_SNAPSHOT_RECEIVER_H_
