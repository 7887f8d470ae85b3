#include "backup/archiver.h"

#include <algorithm>
#include <set>
#include <utility>

#include "backup/dependencies.h"
#include "backup/log_cut.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/cluster_version.h"

namespace flotilla::backup {

namespace {

FLOTILLA_LIMIT(int, kPointTries, 50, 20);
FLOTILLA_LIMIT(int, kCopyTries, 5, 3);
FLOTILLA_LIMIT(Duration, kPoll, 10ms, 5ms);
// A replica keeps its log for a reader only within its budget, and while it hears of the reader.
FLOTILLA_LIMIT(Duration, kKeepUpEvery, 2s, 100ms);
FLOTILLA_LIMIT(size_t, kLogFileBytes, 16 << 20, 1);
// A log below this size is replayed quickly, however small its checkpoint.
FLOTILLA_LIMIT(uint64_t, kShortLogBytes, 64 << 20, 1);
// The entries of an idle cluster wait in memory for this long. If they are lost with this process,
// the next one may have to copy checkpoints.
FLOTILLA_LIMIT(Duration, kIdleCommitEvery, 1h, 1s);
FLOTILLA_LIMIT(uint64_t, kCheckedBytesPerPoint, 4 << 20, 1);
constexpr uint64_t kLeastBytesPerFile = 4 << 10;
FLOTILLA_LIMIT(Duration, kLockPatience, 1min, 10s);

uint32_t ChecksumOf(const raft::Entry& entry) { return Crc32c(EncodeEntries({&entry, 1})); }

uint64_t NextNumber(const Catalog& catalog) {
  return catalog.points().empty() ? 1 : catalog.points().back().number + 1;
}

}  // namespace

Archiver::Archiver(Cluster& cluster, Store& store, Catalog& catalog, Options options)
    : cluster_(cluster),
      store_(store),
      catalog_(catalog),
      options_(std::move(options)),
      unchecked_(store) {
  next_.number = NextNumber(catalog_);
  if (catalog_.points().empty()) return;
  next_.cluster = catalog_.points().back().cluster;
  next_.features = catalog_.points().back().features;
  for (const Mark& mark : catalog_.points().back().marks) {
    positions_[mark.shard] = catalog_.Position(mark.shard);
    behind_.insert(mark.shard);
  }
}

absl::StatusOr<Archiver::Progress> Archiver::AddPoint() {
  progress_ = {};
  absl::Status added = LockAndAddPoint();
  if (next_.bases.empty()) files_lock_.reset();
  if (!added.ok()) return added;
  return progress_;
}

absl::Status Archiver::LockAndAddPoint() {
  if (files_lock_ == nullptr) {
    absl::StatusOr<std::unique_ptr<FileLock>> lock = AwaitLock(
        store_, kFilesLock, kLockPatience, [this](Duration time) { cluster_.Pause(time); });
    if (absl::IsFailedPrecondition(lock.status())) {
      return absl::UnavailableError("backup prune has locked the directory");
    }
    FLOTILLA_ASSIGN_OR_RETURN(files_lock_, std::move(lock));
  }
  FLOTILLA_RETURN_IF_ERROR(ReloadIfPruned());
  for (int tries = 0; tries < kPointTries; ++tries) {
    FLOTILLA_ASSIGN_OR_RETURN(const bool added, TryPoint());
    if (added) return absl::OkStatus();
    cluster_.Pause(10 * kPoll);
  }
  return absl::UnavailableError("shards keep splitting, or drop their logs before they are read");
}

absl::Status Archiver::ReloadIfPruned() {
  FLOTILLA_ASSIGN_OR_RETURN(const bool is_outdated, catalog_.IsOutdated(store_));
  if (!is_outdated) return absl::OkStatus();
  FLOTILLA_ASSIGN_OR_RETURN(Catalog pruned, Catalog::Load(store_));
  FLOTILLA_RETURN_IF_ERROR(pruned.damage());
  if (NextNumber(pruned) != next_.number) {
    return absl::DataLossError(NameOfPoint(next_.number - 1) + " is no longer the last point");
  }
  for (const Base& base : next_.bases) pruned.Add(base);
  for (const LogPiece& piece : next_.pieces) pruned.Add(piece);
  catalog_ = std::move(pruned);
  unchecked_.Clear();
  return absl::OkStatus();
}

absl::StatusOr<bool> Archiver::TryPoint() {
  FLOTILLA_ASSIGN_OR_RETURN(const Cluster::Layout layout, cluster_.GetLayout());
  if (!next_.cluster.is_none() && next_.cluster != layout.id) {
    return absl::FailedPreconditionError("the directory holds a backup of another cluster");
  }
  next_.cluster = layout.id;
  progress_.shards = layout.shards.size();
  progress_.shards_done = 0;
  kept_up_ = cluster_.Now();
  // A parent has a lower id than its children, and so comes first.
  std::set<ShardId> shards;
  for (const sharding::ShardDescriptor& shard : layout.shards) shards.insert(shard.shard);
  for (const ShardId shard : shards) FLOTILLA_RETURN_IF_ERROR(CheckHistory(shard));
  for (const ShardId shard : shards) {
    FLOTILLA_RETURN_IF_ERROR(Follow(shard));
    ++progress_.shards_done;
    FLOTILLA_CHECK_LE(progress_.shards_done, progress_.shards);
    options_.on_progress(progress_);
  }
  FLOTILLA_RETURN_IF_ERROR(CheckFiles(shards));

  FLOTILLA_ASSIGN_OR_RETURN(std::vector<Mark> marks, TakeMarks(layout));
  FLOTILLA_ASSIGN_OR_RETURN(const bool has_logs, CopyLogsPast(marks));
  if (!has_logs) return false;
  FLOTILLA_RETURN_IF_ERROR(Conclude(next_.time, std::move(marks)));
  return true;
}

// Data directories that were put back from a copy have the same cluster id and indexes, but other
// entries. The log goes on only behind an entry that the cluster and the backup have in common.
absl::Status Archiver::CheckHistory(ShardId shard) {
  absl::Status forked = absl::FailedPreconditionError(
      "shard " + ToString(shard) + " has another history than the backup, as after a rollback");
  if (catalog_.NewestBase(shard) == nullptr) return absl::OkStatus();
  FLOTILLA_ASSIGN_OR_RETURN(const Cluster::Probe probe, cluster_.ProbeShard(shard));
  // This holds for a shard that is not followed, too: a second split may have reused its id.
  if (probe.index < catalog_.Position(shard)) return forked;
  if (!positions_.contains(shard)) return absl::OkStatus();
  const LogIndex position = positions_[shard];
  // Without that entry, a checkpoint is safer than a log that has grown since an earlier run.
  const auto go_without_proof = [&] {
    if (behind_.contains(shard) && probe.index > position) positions_.erase(shard);
    return absl::OkStatus();
  };
  const LogPiece* const piece = catalog_.NewestPiece(shard);
  if (piece == nullptr || piece->last != position) {
    // The parent's log vouches for a child that stands at its split.
    return catalog_.NewestBase(shard)->parent.is_none() ? go_without_proof() : absl::OkStatus();
  }
  if (!last_entries_.contains(shard)) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::vector<raft::Entry> stored,
                              LogReader(store_).Read(*piece));
    last_entries_[shard] = ChecksumOf(stored.back());
  }
  const absl::StatusOr<Cluster::Entries> read = cluster_.ReadLog(shard, position.prev(), position);
  if (absl::IsOutOfRange(read.status())) return go_without_proof();
  FLOTILLA_RETURN_IF_ERROR(read.status());
  const bool is_same =
      !read->entries.empty() && ChecksumOf(read->entries.front()) == last_entries_[shard];
  return is_same ? absl::OkStatus() : forked;
}

absl::Status Archiver::Follow(ShardId shard) {
  if (catalog_.NewestBase(shard) == nullptr) FLOTILLA_RETURN_IF_ERROR(FollowFromParent(shard));
  FLOTILLA_RETURN_IF_ERROR(CopyLog(shard));
  behind_.erase(shard);
  if (positions_.contains(shard)) {
    const Base& base = *catalog_.NewestBase(shard);
    const uint64_t limit = std::max(kShortLogBytes, base.manifest.TotalBytes());
    if (catalog_.LogBytesBehind(base) <= limit) return KeepUpWithLogs();
  }
  return CopyState(shard);
}

// The child of a split needs no copy of its own while the backup has its parent at that entry.
absl::Status Archiver::FollowFromParent(ShardId shard) {
  FLOTILLA_ASSIGN_OR_RETURN(const Cluster::Entries read,
                            cluster_.ReadLog(shard, kBehindAllEntries, LogIndex()));
  if (!read.origin.has_value() || read.origin->parent >= shard) return absl::OkStatus();
  const auto [parent, split] = *read.origin;
  FLOTILLA_RETURN_IF_ERROR(CopyLog(parent, split));
  if (!catalog_.Reaches(parent, split, split)) return absl::OkStatus();
  catalog_.Add(next_.bases.emplace_back(Base{shard, split, parent}));
  positions_[shard] = split;
  if (is_first_point_) behind_.insert(shard);
  return absl::OkStatus();
}

// Asks all shards three times: for their floors, for the time, and for their ends.
absl::StatusOr<std::vector<Mark>> Archiver::TakeMarks(const Cluster::Layout& layout) {
  std::vector<Mark> marks;
  for (const sharding::ShardDescriptor& shard : layout.shards) {
    FLOTILLA_ASSIGN_OR_RETURN(const Cluster::Probe probe, cluster_.ProbeShard(shard.shard));
    marks.push_back({.shard = shard.shard, .slot_range = shard.slot_range, .floor = probe.index});
  }
  std::vector<WallTime> clocks;
  for (const Mark& mark : marks) {
    FLOTILLA_ASSIGN_OR_RETURN(const Cluster::Probe probe, cluster_.ProbeShard(mark.shard));
    clocks.push_back(probe.now);
  }
  // The median leaves one node's wrong clock out.
  std::ranges::sort(clocks);
  next_.time = clocks[clocks.size() / 2];
  for (Mark& mark : marks) {
    FLOTILLA_ASSIGN_OR_RETURN(const Cluster::Probe probe, cluster_.ProbeShard(mark.shard));
    mark.end = std::max(probe.index, mark.floor);
  }
  return marks;
}

// The entries up to the ends may depend on entries behind the ends of other shards. Those came
// earlier, so a fourth probe finds them all. Returns false if a log has a gap or a shard has split.
absl::StatusOr<bool> Archiver::CopyLogsPast(const std::vector<Mark>& marks) {
  Cuts needed;
  for (const Mark& mark : marks) {
    FLOTILLA_ASSIGN_OR_RETURN(const Cluster::Probe probe, cluster_.ProbeShard(mark.shard));
    if (probe.slot_range != mark.slot_range) return false;
    next_.features.databases |= probe.cluster_version >= kv::kVersionWithDatabases;
    needed[mark.shard] = std::max(probe.index, mark.end);
  }
  for (const Mark& mark : marks) {
    FLOTILLA_RETURN_IF_ERROR(CopyLog(mark.shard, needed[mark.shard]));
    if (catalog_.Reaches(mark.shard, mark.floor, needed[mark.shard])) continue;
    missed_[mark.shard] = needed[mark.shard];
    return false;
  }
  return true;
}

// A new point is worth no more than the earlier files from which it would be restored.
absl::Status Archiver::CheckFiles(const std::set<ShardId>& shards) {
  if (is_first_point_ && catalog_.points().empty()) has_checked_all_ = true;
  if (is_first_point_ && has_checked_all_) return absl::OkStatus();
  if (unchecked_.empty()) QueueNeededFiles(shards);
  uint64_t checked = 0;
  while (!unchecked_.empty() && (!has_checked_all_ || checked < kCheckedBytesPerPoint)) {
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t bytes, unchecked_.CheckNext());
    checked += std::max(bytes, kLeastBytesPerFile);
    FLOTILLA_RETURN_IF_ERROR(KeepUpWithLogs());
  }
  has_checked_all_ = true;
  return absl::OkStatus();
}

void Archiver::QueueNeededFiles(const std::set<ShardId>& shards) {
  const auto is_unwritten = [this](const LogPiece& piece) { return piece.point == next_.number; };
  for (const ShardId shard : shards) {
    std::optional<Recipe> recipe = catalog_.RecipeUpTo(shard, catalog_.Position(shard));
    if (!recipe.has_value()) continue;
    for (Recipe::Leg& leg : recipe->legs) std::erase_if(leg.pieces, is_unwritten);
    unchecked_.Add(*recipe);
  }
  // The catalog has just read the points.
  if (is_first_point_) return;
  for (const Point& point : catalog_.points()) {
    const bool is_pruned_to = point.number > 1 && &point == &catalog_.points().front();
    unchecked_.AddPointFile(is_pruned_to ? kFirstPointName : NameOfPoint(point.number));
  }
}

absl::Status Archiver::Conclude(WallTime time, std::vector<Mark> marks) {
  if (catalog_.points().empty()) return Commit(time, std::move(marks));
  if (!IsIdle(marks)) {
    // The idle point stays as a numbered one. It bounds the harm that a wrong stamp can do.
    const std::optional<Point> idle = catalog_.idle_point();
    if (idle.has_value() && idle->time < time) {
      FLOTILLA_RETURN_IF_ERROR(Commit(idle->time, idle->marks, /*was_idle=*/true));
    }
    return Commit(time, std::move(marks));
  }
  // An interval that has another point's time in it cannot be restored, so it must not grow.
  const WallTime since = catalog_.points().back().time;
  const auto is_within = [&](const Point& one) { return since < one.time && one.time <= time; };
  if (time <= since || std::ranges::any_of(catalog_.points(), is_within) ||
      (!next_.pieces.empty() && cluster_.Now() >= committed_ + kIdleCommitEvery)) {
    return Commit(time, std::move(marks));
  }
  catalog_.SetIdleUntil(time);
  return store_.Put(kIdlePointName, EncodePoint(catalog_.newest()));
}

bool Archiver::IsIdle(const std::vector<Mark>& marks) const {
  const std::vector<Mark>& before = catalog_.points().back().marks;
  if (is_first_point_ || !next_.bases.empty() || marks.size() != before.size()) return false;
  return std::ranges::all_of(before, [this](const Mark& mark) {
    const auto change = last_changes_.find(mark.shard);
    return change == last_changes_.end() || change->second <= mark.end;
  });
}

absl::Status Archiver::Commit(WallTime time, std::vector<Mark> marks, bool was_idle) {
  FLOTILLA_RETURN_IF_ERROR(WriteLogFile());
  // A point is written after all files that it names, and under the next number.
  FLOTILLA_CHECK(log_file_.empty());
  FLOTILLA_CHECK_EQ(next_.number, NextNumber(catalog_));
  FLOTILLA_DCHECK(std::ranges::all_of(marks, [](const Mark& one) { return one.floor <= one.end; }));
  next_.time = time;
  next_.marks = std::move(marks);
  if (next_.features.transactions) {
    for (Base& base : next_.bases) {
      if (base.parent.is_none()) base.first_point = next_.number + (was_idle ? 1 : 0);
    }
  }
  const bool goes_back = !catalog_.points().empty() && time <= catalog_.points().back().time;
  FLOTILLA_RETURN_IF_ERROR(
      store_.Put(NameOfPoint(next_.number),
                 EncodePoint(next_, goes_back ? PointVersion::k2 : PointVersion::k1)));
  catalog_.Close(std::exchange(
      next_, {.cluster = next_.cluster, .number = next_.number + 1, .features = next_.features}));
  log_file_number_ = 1;
  missed_.clear();
  is_first_point_ = false;
  committed_ = cluster_.Now();
  return absl::OkStatus();
}

absl::Status Archiver::CopyState(ShardId shard) {
  absl::StatusOr<Base> base = absl::AbortedError("");
  for (int tries = 0; tries < kCopyTries && absl::IsAborted(base.status()); ++tries) {
    base = CopyCheckpoint(shard);
    cluster_.DropCopy(shard);
  }
  if (!base.ok()) return Annotate(base.status(), "shard " + ToString(shard));
  // The checkpoint may hold changes whose entries the log has dropped.
  last_changes_[shard] = std::max(last_changes_[shard], base->index);
  catalog_.Add(next_.bases.emplace_back(*std::move(base)));
  if (positions_.contains(shard)) return CopyLog(shard);
  // CheckHistory needs the checkpoint's own last entry, if the log still has it.
  const LogPiece* const piece = catalog_.NewestPiece(shard);
  positions_[shard] =
      std::max(next_.bases.back().index.prev(), piece == nullptr ? LogIndex() : piece->last);
  FLOTILLA_RETURN_IF_ERROR(CopyLog(shard, next_.bases.back().index));
  positions_.try_emplace(shard, catalog_.Position(shard));
  return absl::OkStatus();
}

absl::StatusOr<Base> Archiver::CopyCheckpoint(ShardId shard) {
  // Replicas have tables of their own, so only the last one's can be reused.
  const Base* const last = catalog_.NewestBase(shard);
  const NodeId preferred = last == nullptr ? NodeId() : last->node;
  std::optional<Base> base;
  while (!base.has_value()) {
    FLOTILLA_RETURN_IF_ERROR(KeepUpWithLogs());
    FLOTILLA_ASSIGN_OR_RETURN(base, cluster_.MakeCopy(shard, preferred, missed_[shard]));
    if (!base.has_value()) cluster_.Pause(kPoll);
  }
  uint64_t offset = 0;
  for (const storage::SnapshotFile& table : base->manifest.files) {
    if (ReadTable(store_, table).ok()) {
      progress_.reused_bytes += table.size;
    } else {
      FLOTILLA_RETURN_IF_ERROR(CopyTable(shard, table, offset));
    }
    offset += table.size;
    FLOTILLA_RETURN_IF_ERROR(KeepUpWithLogs());
  }
  return *std::move(base);
}

absl::Status Archiver::CopyTable(ShardId shard, const storage::SnapshotFile& table,
                                 uint64_t offset) {
  std::string bytes;
  while (bytes.size() < table.size) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::string more,
                              cluster_.ReadCopy(shard, offset + bytes.size()));
    if (more.empty()) break;
    bytes += more;
    Count(more.size());
    Throttle(more.size());
    FLOTILLA_RETURN_IF_ERROR(KeepUpWithLogs());
  }
  if (bytes.size() != table.size || Crc32c(bytes) != table.crc32c) {
    return absl::AbortedError(table.name + " has arrived damaged");
  }
  return store_.Put(NameOf(table), bytes);
}

absl::Status Archiver::CopyLog(ShardId shard, LogIndex needed) {
  const auto followed = positions_.find(shard);
  if (followed == positions_.end()) return absl::OkStatus();
  LogIndex& position = followed->second;
  std::optional<LogIndex> goal;
  while (!goal.has_value() || position < *goal) {
    const absl::StatusOr<Cluster::Entries> read =
        cluster_.ReadLog(shard, position, goal.value_or(needed));
    if (absl::IsOutOfRange(read.status())) {
      positions_.erase(followed);
      break;
    }
    if (!read.ok()) return Annotate(read.status(), "shard " + ToString(shard));
    goal = goal.value_or(read->applied);
    if (read->entries.empty()) break;
    position = read->entries.back().index;
    FLOTILLA_RETURN_IF_ERROR(AddPiece(shard, read->entries));
    if (behind_.contains(shard)) {
      Throttle(next_.pieces.back().size);
      FLOTILLA_RETURN_IF_ERROR(KeepUpWithLogs());
    }
  }
  return absl::OkStatus();
}

absl::Status Archiver::AddPiece(ShardId shard, const std::vector<raft::Entry>& entries) {
  FLOTILLA_CHECK(!entries.empty());
  const std::string bytes = EncodeEntries(entries);
  LogPiece piece{shard,        entries.front().index, entries.back().index,
                 next_.number, log_file_number_,      log_file_.size(),
                 bytes.size(), Crc32c(bytes)};
  // An interrupted run may have left files of this point, and a mirror may have them already.
  while (log_file_.empty() && store_.Get(NameOf(piece)).ok()) piece.file = ++log_file_number_;
  catalog_.Add(next_.pieces.emplace_back(piece));
  last_entries_[shard] = ChecksumOf(entries.back());
  const auto change = std::find_if(entries.rbegin(), entries.rend(), ChangesData);
  if (change != entries.rend()) last_changes_[shard] = change->index;
  next_.features.transactions =
      next_.features.transactions || std::ranges::any_of(entries, HasTxnSteps);
  log_file_ += bytes;
  Count(bytes.size());
  return log_file_.size() >= kLogFileBytes ? WriteLogFile() : absl::OkStatus();
}

// A throttle below the cluster's rate of writes would keep a backup from ever ending, so these
// entries pass it.
absl::Status Archiver::KeepUpWithLogs() {
  if (cluster_.Now() < kept_up_ + kKeepUpEvery) return absl::OkStatus();
  for (const auto& [shard, position] : std::map(positions_)) {
    if (!behind_.contains(shard)) FLOTILLA_RETURN_IF_ERROR(CopyLog(shard));
  }
  kept_up_ = cluster_.Now();
  return absl::OkStatus();
}

absl::Status Archiver::WriteLogFile() {
  if (log_file_.empty()) return absl::OkStatus();
  // The last piece names the file, and ends it.
  FLOTILLA_CHECK(!next_.pieces.empty());
  FLOTILLA_CHECK_EQ(next_.pieces.back().file, log_file_number_);
  FLOTILLA_CHECK_EQ(next_.pieces.back().offset + next_.pieces.back().size, log_file_.size());
  FLOTILLA_RETURN_IF_ERROR(store_.Put(NameOf(next_.pieces.back()), log_file_));
  log_file_.clear();
  ++log_file_number_;
  return absl::OkStatus();
}

void Archiver::Count(uint64_t bytes) {
  progress_.copied_bytes += bytes;
  options_.on_progress(progress_);
}

void Archiver::Throttle(uint64_t bytes) {
  if (options_.bytes_per_second == 0) return;
  const Duration share = Duration(std::chrono::seconds(bytes)) / options_.bytes_per_second;
  // The time that these bytes took to arrive counts towards their share.
  const MonoTime now = cluster_.Now();
  throttled_until_ = std::max(throttled_until_ + share, now);
  cluster_.Pause(throttled_until_ - now);
}

}  // namespace flotilla::backup
