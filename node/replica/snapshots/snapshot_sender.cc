#include "node/replica/snapshots/snapshot_sender.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/limit.h"
#include "base/status_macros.h"

namespace flotilla::node {

namespace {

FLOTILLA_LIMIT(Duration, kResendAfter, 500ms, 200ms);
// A peer that has not answered two offers may have missed more than it knows.
FLOTILLA_LIMIT(Duration, kInterruptedAfter, 1500ms, 600ms);
FLOTILLA_LIMIT(Duration, kGiveUpAfter, 15s, 3s);
// A broken connection to a living peer is back sooner than this.
FLOTILLA_LIMIT(Duration, kReconnectGrace, 400ms, 50ms);
FLOTILLA_LIMIT(int, kAttempts, 3, 2);

}  // namespace

SnapshotSender::SnapshotSender(ShardId group, raft::Member self, Applier& applier,
                               const CopyHistory& copy_history, ReplicaContext& context,
                               Finished finished, Damaged damaged, CanSpare can_spare)
    : group_(group),
      self_(self),
      copy_history_(copy_history),
      context_(context),
      finished_(std::move(finished)),
      damaged_(std::move(damaged)),
      can_spare_(std::move(can_spare)),
      bulk_(context.env.sequences.NewSequence(SequenceSource::Use::kBulk, context.env.executor)),
      checkpoints_(group, applier, context, *bulk_) {}

// Removes the remaining checkpoints, which only the sender knows of: the replica may have been
// removed while one was kept.
SnapshotSender::~SnapshotSender() {
  bulk_.reset();  // waits for what still reads
  for (const auto& [id, transfer] : transfers_) context_.retired.RemoveDir(transfer.dir);
}

void SnapshotSender::Start(const raft::SnapshotRequest& request) {
  const auto backoff = backoffs_.find(request.to.replica);
  const MonoTime now = context_.env.clock.Now();
  // Such peers answer heartbeats, so the core would ask for one checkpoint after the other.
  if (now < postponed_until_ || context_.node.avoided_peers.contains(request.to.node) ||
      IsEitherDiskStalled(request.to.node) ||
      (backoff != backoffs_.end() && now < backoff->second.until)) {
    // The core asks again after the next heartbeat.
    return finished_(request.to, request.term, /*ok=*/false, LogIndex());
  }
  if (Transfer* known = FindTo(request.to.node); known != nullptr) {
    const bool same_peer = known->to == request.to;
    const bool paused = known->paused_since.has_value();
    if (same_peer && !paused && known->term == request.term) return;
    const bool reaches =
        known->manifest.has_value() && known->manifest->meta.index >= request.at_least;
    if (same_peer && reaches) return Resume(*known, request.term);
    Finish(known->id, /*ok=*/false);
  }
  FLOTILLA_DCHECK(FindTo(request.to.node) == nullptr);
  const uint64_t id = context_.next_transfer++;
  Transfer& transfer = transfers_[id];
  transfer.id = id;
  transfer.to = request.to;
  transfer.term = request.term;
  transfer.dir = checkpoints_.DirOf(id);
  transfer.wanted = std::make_shared<bool>(true);
  context_.env.logger.Info("snapshot_send_started",
                           {{"shard", group_}, {"to", request.to.node}, {"transfer", id}});
  Queue(transfer);
}

SnapshotSender::Transfer* SnapshotSender::Find(uint64_t id) {
  const auto it = transfers_.find(id);
  return it == transfers_.end() ? nullptr : &it->second;
}

SnapshotSender::Transfer* SnapshotSender::FindTo(NodeId node) {
  const auto it = std::find_if(transfers_.begin(), transfers_.end(), [&](const auto& transfer) {
    return transfer.second.to.node == node;
  });
  return it == transfers_.end() ? nullptr : &it->second;
}

void SnapshotSender::Queue(Transfer& transfer) {
  transfer.last_unhindered = context_.env.clock.Now();
  transfer.ticket =
      context_.pacing.snapshot_sends.Join([this, id = transfer.id] { Begin(*Find(id)); });
  if (transfer.ticket.granted()) return Begin(transfer);
  context_.env.logger.Info(
      "snapshot_send_queued",
      {{"shard", group_}, {"to", transfer.to.node}, {"transfer", transfer.id}});
}

void SnapshotSender::Begin(Transfer& transfer) {
  FLOTILLA_CHECK(transfer.ticket.granted());
  if (transfer.manifest.has_value()) {
    transfer.silent_since = context_.env.clock.Now();
    Offer(transfer);
    return;
  }
  // Make the checkpoint only now: while queued it would pin disk space and the log.
  checkpoints_.Make(transfer.dir, transfer.wanted,
                    [this, id = transfer.id](absl::StatusOr<storage::SnapshotManifest> manifest) {
                      OnMade(id, std::move(manifest));
                    });
}

void SnapshotSender::OnMade(uint64_t id, absl::StatusOr<storage::SnapshotManifest> manifest) {
  Transfer* transfer = Find(id);
  // The maker skips this call for a transfer that has ended.
  FLOTILLA_CHECK(transfer != nullptr);
  if (!manifest.ok()) {
    GiveUp(id, manifest.status());
    return;
  }
  transfer->manifest = *std::move(manifest);
  transfer->ancestors = AncestorsOfCopy(self_.replica, copy_history_.ancestors);
  transfer->reader = std::make_shared<storage::SnapshotReader>(context_.env.disk, transfer->dir,
                                                               *transfer->manifest);
  Begin(*transfer);
}

void SnapshotSender::Offer(Transfer& transfer) {
  FLOTILLA_CHECK(transfer.running());
  transfer.last_sent = context_.env.clock.Now();
  context_.outbox.Add(
      transfer.to.node,
      SnapshotOffer{.transfer = transfer.id,
                    .from = self_,
                    .to = transfer.to,
                    .term = transfer.term,
                    .manifest = EncodeSnapshotManifest(*transfer.manifest),
                    .group = group_,
                    .ancestors = transfer.ancestors,
                    .history = copy_history_.log,
                    .may_drop_tables = can_spare_(transfer.to, transfer.manifest->meta.index)});
  context_.host.RequestTurn(group_);
}

void SnapshotSender::Pump(Transfer& transfer) {
  FLOTILLA_CHECK(transfer.running());
  FLOTILLA_CHECK_LE(transfer.acknowledged, transfer.next);
  const uint64_t window =
      context_.options.snapshot_chunk_bytes * context_.options.snapshot_window_chunks;
  const uint64_t total = transfer.manifest->TotalBytes();
  if (transfer.busy || transfer.next >= std::min(total, transfer.acknowledged + window)) return;
  transfer.busy = true;
  auto chunk = std::make_shared<absl::StatusOr<storage::SnapshotChunk>>();
  bulk_->Run([reader = transfer.reader, offset = transfer.next,
              size = context_.options.snapshot_chunk_bytes,
              chunk] { *chunk = reader->Read(offset, size); },
             lifetime_.Guard([this, id = transfer.id, chunk] { OnChunk(id, std::move(*chunk)); }));
}

void SnapshotSender::OnChunk(uint64_t id, absl::StatusOr<storage::SnapshotChunk> chunk) {
  Transfer* transfer = Find(id);
  if (transfer == nullptr) return;
  if (!chunk.ok()) {
    context_.env.logger.Error(
        "snapshot_read_failed",
        {{"shard", group_}, {"error", std::string(StdView(chunk.status().message()))}});
    GiveUp(id, chunk.status());
    return;
  }
  const MonoTime leave_at = context_.pacing.snapshot_rate.Reserve(chunk->data.size());
  if (leave_at <= context_.env.clock.Now()) return Send(id, *std::move(chunk));
  if (!std::exchange(transfer->throttled, true)) {
    context_.env.logger.Info(
        "snapshot_send_throttled",
        {{"shard", group_}, {"to", transfer->to.node}, {"transfer", transfer->id}});
  }
  context_.env.executor.PostAt(
      leave_at, lifetime_.Guard(
                    [this, id, held = *std::move(chunk)]() mutable { Send(id, std::move(held)); }));
}

void SnapshotSender::Send(uint64_t id, storage::SnapshotChunk chunk) {
  Transfer* transfer = Find(id);
  if (transfer == nullptr) return;
  transfer->busy = false;
  if (!transfer->running()) return;
  // A chunk read before a resend moved `next` back is safe to send: the receiver restores the order
  // and ignores duplicates.
  if (chunk.offset == transfer->next) transfer->next += chunk.data.size();
  transfer->last_sent = context_.env.clock.Now();
  context_.metrics.snapshot_bytes_sent.Add(chunk.data.size());
  context_.outbox.Add(transfer->to.node, SnapshotData{.transfer = id,
                                                      .group = group_,
                                                      .offset = chunk.offset,
                                                      .crc32c = chunk.crc32c,
                                                      .data = std::move(chunk.data)});
  context_.host.RequestTurn(group_);
  Pump(*transfer);
}

void SnapshotSender::OnAnswer(const SnapshotAnswer& answer) {
  Transfer* transfer = Find(answer.transfer);
  if (transfer == nullptr || !transfer->manifest.has_value()) return;
  switch (answer.kind) {
    case SnapshotAnswer::Kind::kInstalled:
      return Finish(answer.transfer, /*ok=*/true);
    case SnapshotAnswer::Kind::kRefused:
      return FailAndBackOff(answer.transfer);
    case SnapshotAnswer::Kind::kWait:
      transfer->silent_since = context_.env.clock.Now();
      return;
    case SnapshotAnswer::Kind::kContinue:
      if (transfer->running()) OnContinue(*transfer, answer.next_offset);
      return;
  }
}

void SnapshotSender::OnContinue(Transfer& transfer, uint64_t offset) {
  if (offset > transfer.manifest->TotalBytes()) return;
  transfer.silent_since = context_.env.clock.Now();
  if (std::exchange(transfer.interrupted, false) && offset > 0) {
    context_.metrics.snapshots_resumed.Add();
    context_.env.logger.Info("snapshot_send_resumed", {{"shard", group_},
                                                       {"to", transfer.to.node},
                                                       {"transfer", transfer.id},
                                                       {"offset", offset}});
  }
  // A receiver that was restarted begins again, at less than it had acknowledged.
  if (offset < transfer.acknowledged) transfer.next = offset;
  transfer.acknowledged = offset;
  transfer.next = std::max(transfer.next, transfer.acknowledged);
  Pump(transfer);
}

void SnapshotSender::Tick(const raft::Configuration& members) {
  const MonoTime now = context_.env.clock.Now();
  std::erase_if(backoffs_, [&](const auto& one) { return !members.IsMember(one.first); });
  std::vector<uint64_t> silent;
  std::vector<uint64_t> forgotten;
  for (auto& [id, transfer] : transfers_) {
    if (!members.IsMember(transfer.to.replica)) {
      forgotten.push_back(id);
      continue;
    }
    if (transfer.paused_since.has_value()) {
      if (now - *transfer.paused_since > context_.options.snapshot_keep) forgotten.push_back(id);
      continue;
    }
    if (context_.host.CanAsk(transfer.to.node) && !IsEitherDiskStalled(transfer.to.node))
      transfer.last_unhindered = now;
    if (ShouldYieldSlot(transfer, now)) {
      silent.push_back(id);
      continue;
    }
    if (!transfer.running()) continue;
    if (now - std::min(transfer.silent_since, transfer.last_unhindered) > kGiveUpAfter) {
      silent.push_back(id);
    } else if (now - transfer.last_sent > kResendAfter) {
      if (now - transfer.silent_since > kInterruptedAfter) transfer.interrupted = true;
      // The offer is answered with how far the receiver got, whatever was lost.
      if (!transfer.busy) transfer.next = transfer.acknowledged;
      Offer(transfer);
    }
  }
  for (const uint64_t id : silent) Pause(id);
  for (const uint64_t id : forgotten) Finish(id, /*ok=*/false);
}

// Offers and their answers need no disk, so they would keep the transfer alive for ever.
bool SnapshotSender::IsEitherDiskStalled(NodeId peer) const {
  return context_.node.disk_health.is_stalled() || context_.node.disk_health.IsStalledOn(peer);
}

// A transfer that cannot advance gives up its slot, which it would otherwise hold until its
// timeout. Queued transfers leave first, so a running one yields only to those for other peers.
bool SnapshotSender::ShouldYieldSlot(const Transfer& transfer, MonoTime now) const {
  const Duration grace = transfer.ticket.granted() ? 2 * kReconnectGrace : kReconnectGrace;
  return now - transfer.last_unhindered > grace && context_.pacing.snapshot_sends.has_waiting();
}

void SnapshotSender::Resume(Transfer& transfer, Term term) {
  const bool was_paused = transfer.paused_since.has_value();
  transfer.term = term;
  transfer.paused_since.reset();
  transfer.interrupted = true;
  if (was_paused) {
    Queue(transfer);
  } else if (transfer.running()) {
    Offer(transfer);
  }
}

void SnapshotSender::Pause(uint64_t id) {
  Transfer& transfer = *Find(id);
  if (transfer.paused_since.has_value()) return;
  // An unfinished checkpoint is cheaper to make again than to keep.
  if (!transfer.manifest.has_value() || context_.options.snapshot_keep == Duration::zero()) {
    return Finish(id, /*ok=*/false);
  }
  transfer.ticket.Release();
  transfer.paused_since = context_.env.clock.Now();
  transfer.next = transfer.acknowledged;
  const LogIndex index = transfer.manifest->meta.index;
  context_.env.logger.Info("snapshot_send_paused", {{"shard", group_},
                                                    {"to", transfer.to.node},
                                                    {"transfer", id},
                                                    {"offset", transfer.acknowledged}});
  finished_(transfer.to, transfer.term, /*ok=*/false, index);
  context_.host.RequestTurn(group_);
}

// Each attempt reads the whole state, and a full disk fails them all.
void SnapshotSender::FailAndBackOff(uint64_t id) {
  FLOTILLA_LIMIT(Duration, kFirstRetryDelay, 100ms, 10ms);
  FLOTILLA_LIMIT(Duration, kLongestRetryDelay, 5s, 500ms);
  Backoff& backoff = backoffs_[Find(id)->to.replica];
  backoff.until = context_.env.clock.Now() + backoff.next_delay;
  backoff.next_delay = std::clamp(2 * backoff.next_delay, kFirstRetryDelay, kLongestRetryDelay);
  Finish(id, /*ok=*/false);
}

// A read error may be transient. But a leader whose state stays unreadable would leave its peers
// behind for good, so after several failures it stops and they repair it.
void SnapshotSender::GiveUp(uint64_t id, const absl::Status& why) {
  FailAndBackOff(id);
  if (absl::IsDataLoss(why) && ++unreadable_ >= kAttempts) damaged_(why);
}

void SnapshotSender::Finish(uint64_t id, bool ok) {
  auto found = transfers_.extract(id);
  FLOTILLA_CHECK(!found.empty());
  Transfer& transfer = found.mapped();
  const LogIndex index = transfer.manifest.has_value() ? transfer.manifest->meta.index : LogIndex();
  context_.env.logger.Info("snapshot_send_finished", {{"shard", group_},
                                                      {"to", transfer.to.node},
                                                      {"transfer", id},
                                                      {"ok", ok},
                                                      {"index", index}});
  checkpoints_.Remove(transfer.dir);
  if (ok) {
    unreadable_ = 0;
    backoffs_.erase(transfer.to.replica);
  }
  // The core heard of the pause, and may have asked for the next one since.
  if (!transfer.paused_since.has_value()) finished_(transfer.to, transfer.term, ok, index);
  context_.host.RequestTurn(group_);
}

void SnapshotSender::PauseAll() {
  std::vector<uint64_t> all;
  for (const auto& [id, transfer] : transfers_) all.push_back(id);
  for (const uint64_t id : all) Pause(id);
}

void SnapshotSender::AbortAll() {
  while (!transfers_.empty()) Finish(transfers_.begin()->first, /*ok=*/false);
}

void SnapshotSender::Postpone(MonoTime until) {
  postponed_until_ = until;
  AbortAll();
}

LearnerProgress SnapshotSender::ProgressTo(const raft::Member& member) const {
  LearnerProgress progress{.node = member.node};
  for (const auto& [id, transfer] : transfers_) {
    if (transfer.to != member || !transfer.manifest.has_value()) continue;
    progress.bytes_done = transfer.acknowledged;
    progress.bytes_total = transfer.manifest->TotalBytes();
  }
  return progress;
}

std::optional<LogIndex> SnapshotSender::OldestIndex() const {
  std::optional<LogIndex> oldest;
  for (const auto& [id, transfer] : transfers_) {
    if (!transfer.manifest.has_value()) continue;
    oldest =
        std::min(oldest.value_or(transfer.manifest->meta.index), transfer.manifest->meta.index);
  }
  return oldest;
}

bool SnapshotSender::IsDelivering() const {
  return std::ranges::any_of(transfers_, [](const auto& transfer) {
    return transfer.second.running() && transfer.second.acknowledged > 0;
  });
}

}  // namespace flotilla::node
