#include "node/replica/snapshots/snapshot_receiver.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/cluster_version.h"
#include "storage/durable_dir.h"

namespace flotilla::node {

namespace {

// A live sender sends something twice a second, even while it waits. This timeout equals the
// sender's timeout for a reply.
FLOTILLA_LIMIT(Duration, kSlotKept, 15s, 3s);
// A sender that has crashed or given up never says so, and the next snapshot in the queue may be
// what a shard needs for a majority.
FLOTILLA_LIMIT(Duration, kFirstPatience, 1500ms, 750ms);

// `freed` is the size of the files that would be deleted first.
absl::Status CheckSpace(Disk& disk, const NodeOptions& options, uint64_t bytes,
                        uint64_t freed = 0) {
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t free, disk.FreeBytes(options.data_dir));
  const uint64_t needed = Beyond(bytes + options.space.copies, freed);
  if (free >= needed) return absl::OkStatus();
  return absl::ResourceExhaustedError("the disk is full: " + std::to_string(free) +
                                      " bytes free, " + std::to_string(needed) + " needed");
}

}  // namespace

SnapshotReceiver::SnapshotReceiver(ShardId group, ReplicaContext& context, Received received,
                                   DropTables drop_tables)
    : group_(group),
      context_(context),
      received_(std::move(received)),
      drop_tables_(std::move(drop_tables)),
      leaving_(context.env.disk, context.retired),
      bulk_(context.env.sequences.NewSequence(SequenceSource::Use::kBulk, context.env.executor)) {}

// Removes a partial snapshot, which only the receiver knows of. A complete one stays, because the
// log may refer to it.
SnapshotReceiver::~SnapshotReceiver() {
  bulk_.reset();  // waits for what is being written
  if (!transfer_.has_value() || transfer_->finishing) return;
  context_.retired.RemoveDir(context_.dir.GenerationPath(group_, transfer_->generation));
}

bool SnapshotReceiver::IsSame(const SnapshotOffer& offer,
                              const storage::SnapshotManifest& manifest) const {
  return transfer_->id == offer.transfer && transfer_->from == offer.from.node &&
         transfer_->manifest == manifest;
}

void SnapshotReceiver::OnOffer(const SnapshotOffer& offer,
                               const storage::SnapshotManifest& manifest) {
  if (transfer_.has_value()) {
    if (IsSame(offer, manifest)) {
      // Repeated because our answer was lost, because it takes long to make the snapshot live, or
      // because the sender was away, perhaps without its leadership: say again how far we are.
      transfer_->term = std::max(transfer_->term, offer.term);
      transfer_->heard = context_.env.clock.Now();
      transfer_->may_drop_tables = offer.may_drop_tables;
      if (transfer_->ticket.empty() && !transfer_->finishing) return Queue();
      const bool waits = !transfer_->ticket.empty() && !transfer_->ticket.granted();
      return Answer(waits ? SnapshotAnswer::Kind::kWait : SnapshotAnswer::Kind::kContinue);
    }
    // Ignore a deposed leader's offer, and keep a snapshot that is about to become live.
    if (offer.term < transfer_->term || transfer_->finishing) return;
    // Several members may answer a damaged replica, and must not displace each other for ever.
    if (offer.term == transfer_->term && offer.from.node != transfer_->from && IsActive()) {
      return context_.Send(offer.from.node, SnapshotAnswer{.transfer = offer.transfer,
                                                           .group = group_,
                                                           .kind = SnapshotAnswer::Kind::kRefused});
    }
    RemoveDir();
  }
  Transfer transfer;
  transfer.id = offer.transfer;
  transfer.from = offer.from.node;
  transfer.term = offer.term;
  transfer.manifest = manifest;
  // A node that has yet to store the version must keep its log readable for older builds.
  if (context_.node.cluster_version >= kv::kVersionWithCopyHistory)
    transfer.ancestors = offer.ancestors;
  transfer.may_drop_tables = offer.may_drop_tables;
  transfer.history = offer.history;
  transfer.history.TruncateFrom(manifest.meta.index.next());
  transfer.generation = context_.NewGeneration();
  transfer.heard = context_.env.clock.Now();
  transfer.patience = kFirstPatience;
  transfer_ = std::move(transfer);
  context_.env.logger.Info(
      "snapshot_receive_started",
      {{"shard", group_}, {"from", offer.from.node}, {"index", manifest.meta.index}});
  Queue();
}

void SnapshotReceiver::Queue() {
  transfer_->ticket = context_.pacing.snapshot_receives.Join([this] { StartWriting(); });
  if (transfer_->ticket.granted()) return StartWriting();
  context_.env.logger.Info("snapshot_receive_queued",
                           {{"shard", group_}, {"from", transfer_->from}});
  Answer(SnapshotAnswer::Kind::kWait);
}

void SnapshotReceiver::StartWriting() {
  FLOTILLA_CHECK(transfer_->ticket.granted());
  if (transfer_->writer != nullptr) {
    // The transfer resumes after it lost its slot in a timeout.
    Answer(SnapshotAnswer::Kind::kContinue);
    return;
  }
  const std::string dir = context_.PathOfUnnamed(group_, transfer_->generation);
  transfer_->writer =
      std::make_shared<storage::SnapshotWriter>(context_.env.disk, dir, transfer_->manifest);
  const std::string tables =
      context_.dir.GenerationPath(group_, context_.log.Recall(group_)->group.generation);
  auto status = std::make_shared<absl::Status>();
  auto fits_without_tables = std::make_shared<bool>(false);
  bulk_->Run(
      [disk = &context_.env.disk, dir, tables, writer = transfer_->writer, status,
       fits_without_tables, &options = context_.options, bytes = transfer_->manifest.TotalBytes()] {
        *status = CheckSpace(*disk, options, bytes);
        *fits_without_tables =
            absl::IsResourceExhausted(*status) &&
            CheckSpace(*disk, options, bytes, storage::BytesIn(*disk, tables)).ok();
        if (status->ok()) *status = disk->RemoveTree(dir);
        if (status->ok()) *status = writer->Start();
      },
      lifetime_.Guard([this, id = transfer_->id, status, fits_without_tables] {
        OnStarted(id, *status, *fits_without_tables);
      }));
}

// After a drop the replica restarts, and the sender's repeated offer begins the transfer again.
void SnapshotReceiver::OnStarted(uint64_t id, const absl::Status& status,
                                 bool fits_without_tables) {
  const bool may_drop = IsActive() && transfer_->id == id && transfer_->may_drop_tables;
  if (!fits_without_tables || !may_drop || !drop_tables_()) OnWritten(id, status, 0);
}

bool SnapshotReceiver::IsActive() const {
  return transfer_.has_value() &&
         (transfer_->finishing || context_.env.clock.Now() < transfer_->heard + kFirstPatience);
}

void SnapshotReceiver::OnData(SnapshotData data) {
  if (!transfer_.has_value() || transfer_->id != data.transfer || transfer_->finishing) return;
  transfer_->heard = context_.env.clock.Now();
  // A transfer that timed out has lost its slot; the next offer requests one again.
  if (!transfer_->ticket.granted() || transfer_->writer == nullptr) return;
  // Drop duplicates resent during a slow write, which would only fill memory. Drop chunks after a
  // gap too: the sender retransmits them by itself.
  const uint64_t end = data.offset + data.data.size();
  if (data.offset > transfer_->queued || end <= transfer_->queued) return;
  transfer_->queued = end;
  auto status = std::make_shared<absl::Status>();
  auto written = std::make_shared<uint64_t>(0);
  auto chunk = std::make_shared<storage::SnapshotChunk>(
      storage::SnapshotChunk{data.offset, std::move(data.data), data.crc32c});
  bulk_->Run(
      [disk = &context_.env.disk, &options = context_.options, writer = transfer_->writer, chunk,
       status, written] {
        // Other transfers and writes may have taken the space since the start.
        *status = CheckSpace(*disk, options, chunk->data.size());
        if (status->ok()) *status = writer->Write(*chunk);
        *written = writer->written();
      },
      lifetime_.Guard(
          [this, id = data.transfer, status, written] { OnWritten(id, *status, *written); }));
}

void SnapshotReceiver::OnWritten(uint64_t id, const absl::Status& status, uint64_t written) {
  if (!transfer_.has_value() || transfer_->id != id || transfer_->finishing) return;
  if (!status.ok()) {
    context_.env.logger.Warning(
        "snapshot_receive_failed",
        {{"shard", group_}, {"error", std::string(StdView(status.message()))}});
    Discard(SnapshotAnswer::Kind::kRefused);
    return;
  }
  transfer_->written = written;
  if (written == transfer_->manifest.TotalBytes()) {
    FinishWriting();
  } else {
    Answer(SnapshotAnswer::Kind::kContinue);
  }
}

void SnapshotReceiver::FinishWriting() {
  FLOTILLA_CHECK(!transfer_->finishing);
  transfer_->finishing = true;
  auto status = std::make_shared<absl::Status>();
  bulk_->Run([writer = transfer_->writer, status] { *status = writer->Finish(); },
             lifetime_.Guard([this, status] {
               if (!status->ok()) {
                 context_.env.logger.Warning(
                     "snapshot_receive_failed",
                     {{"shard", group_}, {"error", std::string(StdView(status->message()))}});
                 Discard(SnapshotAnswer::Kind::kRefused);
                 return;
               }
               received_({transfer_->manifest, transfer_->generation, transfer_->ancestors,
                          transfer_->history});
             }));
}

void SnapshotReceiver::Answer(SnapshotAnswer::Kind kind) {
  context_.outbox.Add(transfer_->from, SnapshotAnswer{.transfer = transfer_->id,
                                                      .group = group_,
                                                      .kind = kind,
                                                      .next_offset = transfer_->written});
  context_.host.RequestTurn(group_);
}

void SnapshotReceiver::Tick() {
  if (!transfer_.has_value()) return;
  const Duration silence = context_.env.clock.Now() - transfer_->heard;
  const bool is_in_the_way = silence > transfer_->patience && !transfer_->finishing &&
                             context_.pacing.snapshot_receives.has_waiting();
  if (!transfer_->ticket.empty() && (is_in_the_way || silence > kSlotKept)) {
    transfer_->ticket.Release();
    // On a slow link, transfers must not take the slot from each other for ever.
    transfer_->patience = std::min(2 * transfer_->patience, kSlotKept);
  }
  // Keep the data as long as the sender keeps its checkpoint, and always if it may become live.
  if (silence <= kSlotKept + context_.options.snapshot_keep || transfer_->finishing) return;
  RemoveDir();
  transfer_.reset();
}

void SnapshotReceiver::Installed() {
  FLOTILLA_CHECK(transfer_.has_value());
  FLOTILLA_CHECK(transfer_->finishing);
  Answer(SnapshotAnswer::Kind::kInstalled);
  transfer_.reset();
}

void SnapshotReceiver::Discard(SnapshotAnswer::Kind kind) {
  FLOTILLA_CHECK(transfer_.has_value());
  Answer(kind);
  RemoveDir();
  transfer_.reset();
}

// Runs after pending writes to the directory. On failure the next start removes it.
void SnapshotReceiver::RemoveDir() {
  leaving_.Remove(context_.PathOfUnnamed(group_, transfer_->generation), *bulk_);
}

}  // namespace flotilla::node
