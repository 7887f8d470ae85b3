#include "node/replica/log/backup_readers.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/limit.h"
#include "base/status_macros.h"

namespace flotilla::node {

namespace {

FLOTILLA_LIMIT(Duration, kSilenceMax, 30s, 10s);
// A full disk fails every flush, and a backup must work then too.
FLOTILLA_LIMIT(Duration, kFlushWaitMax, 5s, 10ms);
FLOTILLA_LIMIT(size_t, kReadersMax, 16, 8);
FLOTILLA_LIMIT(int, kReadAttempts, 3, 2);
FLOTILLA_LIMIT(size_t, kReadBytes, 1 << 20, 256);

// A disk may fail one read and not the next. Counts a read that found damage in `attempts`.
bool ShouldReadAgain(const absl::Status& read, int& attempts) {
  return absl::IsDataLoss(read) && ++attempts < kReadAttempts;
}

}  // namespace

BackupReaders::~BackupReaders() {
  bulk_.reset();  // waits for what still reads
  for (const auto& [id, reader] : readers_) {
    if (reader.checkpoint != nullptr && !reader.checkpoint->dir.empty()) {
      shared_.context.retired.RemoveDir(reader.checkpoint->dir);
    }
  }
}

absl::StatusOr<BackupReaders::Reader*> BackupReaders::Greet(uint64_t id) {
  if (!shared_.phase.is_running() || !shared_.applier.has_state()) {
    return absl::UnavailableError("this node's replica has no usable state now");
  }
  // The reader would poll for its checkpoint for ever, instead of turning to another node.
  if (shared_.context.node.disk_health.status().condition == DiskCondition::kHung) {
    return absl::UnavailableError("this node's disk hangs");
  }
  // Such a state would give a point that cannot be restored.
  if (shared_.applied.restore.running) return absl::UnavailableError("a restore is unfinished");
  if (!readers_.contains(id) && readers_.size() >= kReadersMax) {
    // The longest silence most likely belongs to a backup that has ended.
    const auto oldest =
        std::ranges::min_element(readers_, {}, [](const auto& one) { return one.second.heard; });
    DropCheckpoint(oldest->second);
    readers_.erase(oldest);
  }
  Reader& reader = readers_[id];
  FLOTILLA_CHECK_LE(readers_.size(), kReadersMax);
  reader.heard = shared_.Now();
  return &reader;
}

absl::StatusOr<std::optional<BackupSource::Copy>> BackupReaders::MakeCopy(uint64_t id,
                                                                          uint64_t number) {
  FLOTILLA_ASSIGN_OR_RETURN(Reader* const reader, Greet(id));
  if (reader->checkpoint == nullptr || reader->checkpoint->number != number) {
    DropCheckpoint(*reader);
    if (number == 0) return std::nullopt;
    reader->checkpoint = std::make_shared<Checkpoint>(
        Checkpoint{number, shared_.applied.index, shared_.Now() + kFlushWaitMax});
    reader->has_log_upto = std::min(reader->has_log_upto, trimmer_.durable().index.prev());
    KeepLog();
  }
  const Checkpoint& checkpoint = *reader->checkpoint;
  if (checkpoint.dir.empty() &&
      (trimmer_.EnsureFlushed(checkpoint.flush_upto) || shared_.Now() >= checkpoint.flush_until)) {
    Begin(reader->checkpoint);
  }
  if (!checkpoint.made.has_value()) return std::nullopt;
  FLOTILLA_ASSIGN_OR_RETURN(Copy copy, *checkpoint.made);
  return copy;
}

void BackupReaders::Begin(const std::shared_ptr<Checkpoint>& checkpoint) {
  ReplicaContext& context = shared_.context;
  if (bulk_ == nullptr) {
    bulk_ = context.env.sequences.NewSequence(SequenceSource::Use::kBulk, context.env.executor);
    maker_.emplace(shared_.shard, shared_.applier, context, *bulk_);
  }
  checkpoint->dir = maker_->DirOf(context.next_transfer++);
  maker_->Make(checkpoint->dir, checkpoint,
               [this, &made = *checkpoint](absl::StatusOr<storage::SnapshotManifest> manifest) {
                 if (ShouldReadAgain(manifest.status(), made.attempts)) {
                   // The reader's next poll begins another.
                   maker_->Remove(std::exchange(made.dir, {}));
                   return;
                 }
                 if (!manifest.ok()) {
                   if (absl::IsDataLoss(manifest.status())) FailReplica(manifest.status());
                   made.made.emplace(absl::UnavailableError(manifest.status().message()));
                   return;
                 }
                 made.files = std::make_shared<storage::SnapshotReader>(shared_.context.env.disk,
                                                                        made.dir, *manifest);
                 made.made.emplace(Copy{*std::move(manifest), shared_.applied.log_time});
               });
}

void BackupReaders::FailReplica(const absl::Status& loss) {
  shared_.fail(Annotate(loss, "cannot read the replica for a backup"));
}

// The entries are applied, so the state is sound, and the reader can take a new copy of it.
absl::Status BackupReaders::OnEntriesLost(const absl::Status& loss) {
  shared_.context.env.logger.Error(
      "log_entries_unreadable",
      {{"shard", shared_.shard}, {"error", std::string(StdView(loss.message()))}});
  return absl::OutOfRangeError("the log has lost these entries");
}

void BackupReaders::ReadCopy(uint64_t id, uint64_t number, uint64_t offset,
                             std::function<void(absl::StatusOr<storage::SnapshotChunk>)> done) {
  const absl::StatusOr<Reader*> reader = Greet(id);
  const Checkpoint* const checkpoint = reader.ok() ? (*reader)->checkpoint.get() : nullptr;
  if (checkpoint == nullptr || checkpoint->number != number || checkpoint->files == nullptr) {
    return done(absl::AbortedError("the node has dropped its copy of the shard"));
  }
  const auto chunk = std::make_shared<absl::StatusOr<storage::SnapshotChunk>>();
  bulk_->Run(
      [files = checkpoint->files, offset, chunk] { *chunk = files->Read(offset, kReadBytes); },
      [chunk, done = std::move(done)] { done(std::move(*chunk)); });
}

void BackupReaders::ReadLog(uint64_t id, LogIndex after,
                            std::function<void(absl::StatusOr<Entries>)> done) {
  const absl::StatusOr<Reader*> reader = Greet(id);
  if (!reader.ok()) return done(reader.status());
  Entries reply{.applied = shared_.applied.index};
  if (!shared_.applied.origins.empty()) reply.origin = shared_.applied.origins.front();
  // The reader comes back for its last entry, to see that the history is still the same.
  (*reader)->has_log_upto = std::min(after, reply.applied).prev();
  KeepLog();
  if (after >= reply.applied) return done(std::move(reply));
  ReadEntries(after.next(), std::move(reply), /*attempts=*/0, std::move(done));
}

void BackupReaders::ReadEntries(LogIndex first, Entries reply, int attempts,
                                std::function<void(absl::StatusOr<Entries>)> done) {
  shared_.context.log.ReadEntries(
      shared_.shard, first, reply.applied, kReadBytes,
      [this, weak = shared_.lifetime, first, reply, attempts,
       done = std::move(done)](absl::StatusOr<std::vector<raft::Entry>> entries) mutable {
        const std::shared_ptr<void> replica = weak.lock();
        if (replica != nullptr && absl::IsDataLoss(entries.status())) {
          if (!ShouldReadAgain(entries.status(), attempts)) {
            return done(OnEntriesLost(entries.status()));
          }
          return ReadEntries(first, std::move(reply), attempts, std::move(done));
        }
        if (absl::IsNotFound(entries.status())) {
          return done(absl::OutOfRangeError("the log has dropped these entries"));
        }
        if (!entries.ok()) return done(absl::UnavailableError(entries.status().message()));
        reply.entries = *std::move(entries);
        done(std::move(reply));
      });
}

void BackupReaders::Tick() {
  if (readers_.empty()) return;
  const auto is_silent = [this](const auto& one) {
    return shared_.Now() > one.second.heard + kSilenceMax;
  };
  for (auto& one : readers_) {
    if (is_silent(one)) DropCheckpoint(one.second);
  }
  std::erase_if(readers_, is_silent);
  KeepLog();
}

void BackupReaders::DropCheckpoint(Reader& reader) {
  const std::shared_ptr<Checkpoint> dropped = std::move(reader.checkpoint);
  if (dropped != nullptr && !dropped->dir.empty()) maker_->Remove(dropped->dir);
}

void BackupReaders::KeepLog() {
  std::optional<LogIndex> oldest;
  bool has_checkpoint = false;
  for (const auto& [id, reader] : readers_) {
    oldest = std::min(oldest.value_or(reader.has_log_upto), reader.has_log_upto);
    has_checkpoint |= reader.checkpoint != nullptr;
  }
  trimmer_.KeepForBackups(oldest, has_checkpoint);
}

}  // namespace flotilla::node
