#include "backup/prune.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "backup/catalog.h"
#include "backup/dependencies.h"
#include "backup/files.h"
#include "backup/hint.h"
#include "base/crc32c.h"
#include "base/status_macros.h"

namespace flotilla::backup {

namespace {

// Returns the position of the first point to keep.
size_t FirstToKeep(const Catalog& catalog, const PruneOptions& options) {
  const std::vector<Point>& points = catalog.points();
  const size_t by_count = points.size() - std::clamp<uint64_t>(options.keep_last, 1, points.size());
  if (!options.keep_within.has_value()) return by_count;
  const WallTime newest = catalog.newest().time;
  const WallTime since = std::min(options.now, newest) - *options.keep_within;
  // A clock was ahead at a point that lies in the future, and that point must not keep all others.
  const WallTime until = std::max(options.now, newest) + kClockTolerance;
  const auto young = std::ranges::find_if(
      points, [&](const Point& point) { return since < point.time && point.time <= until; });
  // The times from `since` on need the point before them.
  return std::min<size_t>(by_count, young == points.begin() ? 0 : young - points.begin() - 1);
}

// The last of the points, with the bases and pieces of all.
Point Merged(std::span<const Point> points) {
  const Point& last = points.back();
  Point merged{last.cluster, last.number, last.time, last.marks};
  merged.features = last.features;
  for (const Point& point : points) {
    merged.bases.insert(merged.bases.end(), point.bases.begin(), point.bases.end());
    merged.pieces.insert(merged.pieces.end(), point.pieces.begin(), point.pieces.end());
  }
  return merged;
}

// Every time from the point's own on has the entries up to its floors.
absl::StatusOr<std::vector<Recipe>> RecipesUpToFloors(const Point& point) {
  Catalog catalog;
  catalog.Add(point);
  std::vector<Recipe> recipes;
  for (const Mark& mark : point.marks) {
    std::optional<Recipe> recipe = catalog.RecipeUpTo(mark.shard, mark.floor, point.number);
    if (!recipe.has_value()) {
      return absl::DataLossError("the backup lacks shard " + ToString(mark.shard));
    }
    recipes.push_back(*std::move(recipe));
  }
  return recipes;
}

absl::Status DropUnneeded(Point& point) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<Recipe> recipes, RecipesUpToFloors(point));
  std::map<ShardId, LogIndex> oldest;
  for (const Recipe& recipe : recipes) {
    for (const Recipe::Leg& leg : recipe.legs) {
      LogIndex& index = oldest.try_emplace(leg.shard, leg.start).first->second;
      index = std::min(index, leg.start);
    }
  }
  std::erase_if(point.bases, [&](const Base& base) { return base.index < oldest[base.shard]; });
  // A base's own entry stays, because `create` compares it with the cluster's.
  std::erase_if(point.pieces, [&](const LogPiece& one) { return one.last < oldest[one.shard]; });
  return absl::OkStatus();
}

struct RowTotals {
  uint64_t bytes = 0;
  uint64_t checksum = 0;

  friend bool operator==(const RowTotals&, const RowTotals&) = default;
};

absl::StatusOr<RowTotals> TotalsOf(const RebuiltShard& shard) {
  RowTotals totals;
  FLOTILLA_RETURN_IF_ERROR(shard.ForEachRow("", [&](std::string_view key, std::string_view value) {
    totals.bytes += key.size() + value.size();
    totals.checksum = (totals.checksum * 31 + Crc32c(key)) * 31 + Crc32c(value);
    return absl::OkStatus();
  }));
  return totals;
}

// Release 0.2.0 would go on with tables that are being removed.
absl::Status RefuseOldWriter(Store& store) {
  const absl::Status writer = store.Lock(kWriterLock).status();
  if (!absl::IsFailedPrecondition(writer) || !store.Lock(kCreateLock).ok()) return absl::OkStatus();
  // A writer of this release may have ended between the two.
  if (store.Lock(kWriterLock).ok()) return absl::OkStatus();
  return WithHint(
      absl::UnavailableError("backup create of an older release is writing to the directory"),
      "restart that command with this release of the CLI");
}

// Writing the file of the first point is the only step that changes what the backup holds. It comes
// after the files that it names, and before the removal of those that it makes needless.
class Pruner {
 public:
  Pruner(DirStore& store, const Workshop& workshop, const PruneOptions& options, Catalog catalog)
      : store_(store), workshop_(workshop), options_(options), catalog_(std::move(catalog)) {}

  absl::StatusOr<Pruned> Run() {
    const size_t position = FirstToKeep(catalog_, options_);
    first_ = Merged(std::span(catalog_.points()).first(position + 1));
    result_ = {catalog_.points().size() - position, position, first_.time};
    const bool is_pruned = first_.number > 1;
    if (is_pruned) FLOTILLA_RETURN_IF_ERROR(DropUnneeded(first_));
    // The old points may be the only sound ones.
    FileCheck check(store_);
    for (const Point* point : KeptPoints()) check.Add(*point);
    FLOTILLA_RETURN_IF_ERROR(check.CheckAll());
    // This comes before the new checkpoints, because the disk may have no room for them yet.
    if (position > 0) FLOTILLA_RETURN_IF_ERROR(WriteFirstPoint());
    FLOTILLA_RETURN_IF_ERROR(RemoveUnusedFiles());
    if (is_pruned) FLOTILLA_RETURN_IF_ERROR(ReplaceOldLog());
    return result_;
  }

 private:
  std::vector<const Point*> KeptPoints() const {
    std::vector<const Point*> kept = {&first_};
    for (const Point& point : catalog_.points()) {
      if (point.number > first_.number) kept.push_back(&point);
    }
    return kept;
  }

  // The first point gets checkpoints of its own, so that it needs no log from before its time. Each
  // lies at the shard's floor, or before an entry that depends on one behind another shard's floor:
  // a restore must still find that entry in the log.
  absl::Status ReplaceOldLog() {
    const std::string before = EncodePoint(first_, PointVersion::k2);
    FLOTILLA_ASSIGN_OR_RETURN(std::vector<Recipe> recipes, RecipesUpToFloors(first_));
    Cuts floors;
    for (const Mark& mark : first_.marks) floors[mark.shard] = mark.floor;
    Cuts checkpoints;
    for (Recipe& recipe : recipes) {
      FLOTILLA_ASSIGN_OR_RETURN(const LogIndex end, LastEntryCoveredBy(floors, store_, recipe));
      checkpoints[recipe.mark.shard] = recipe.legs.back().end = end;
      if (recipe.legs.size() == 1 && recipe.checkpoint.index == end) continue;
      FLOTILLA_ASSIGN_OR_RETURN(const Base base, WriteCheckpoint(recipe));
      std::erase_if(first_.bases, [&base](const Base& one) {
        return one.shard == base.shard && one.index <= base.index;
      });
      first_.bases.insert(first_.bases.begin(), base);
    }
    FLOTILLA_RETURN_IF_ERROR(DropUnneeded(first_));
    FLOTILLA_RETURN_IF_ERROR(MovePiecesAt(checkpoints));
    if (EncodePoint(first_, PointVersion::k2) == before) return absl::OkStatus();
    FLOTILLA_RETURN_IF_ERROR(WriteFirstPoint());
    return RemoveUnusedFiles();
  }

  absl::StatusOr<Base> WriteCheckpoint(const Recipe& recipe) {
    FLOTILLA_ASSIGN_OR_RETURN(auto shard, RebuiltShard::Make(workshop_, recipe));
    FLOTILLA_ASSIGN_OR_RETURN(const RowTotals rows, TotalsOf(*shard));
    FLOTILLA_ASSIGN_OR_RETURN(Base base, shard->MakeCheckpoint(2 * rows.bytes, options_.wait));
    base.node = recipe.checkpoint.node;
    for (const storage::SnapshotFile& table : base.manifest.files) {
      if (ReadTable(store_, table).ok()) continue;
      FLOTILLA_ASSIGN_OR_RETURN(const std::string bytes, shard->ReadFromCheckpoint(table));
      // `create` could be writing a file of the same name.
      FLOTILLA_ASSIGN_OR_RETURN(const auto lock, LockFiles());
      FLOTILLA_RETURN_IF_ERROR(Write(NameOf(table), bytes));
    }
    if (options_.dry_run) return base;
    // This copy will be the only one, so it is read back from the backup.
    shard.reset();
    const Recipe copy{recipe.mark, base, {Recipe::Leg{base.shard, base.index, base.index}}};
    FLOTILLA_ASSIGN_OR_RETURN(shard, RebuiltShard::Make(workshop_, copy));
    FLOTILLA_ASSIGN_OR_RETURN(const RowTotals copied, TotalsOf(*shard));
    if (copied == rows) return base;
    return absl::InternalError("the new checkpoint of shard " + ToString(base.shard) + " differs");
  }

  // The last entry of an idle shard would keep an old log file, with the entries of all others.
  absl::Status MovePiecesAt(Cuts& checkpoints) {
    LogPiece moved{.point = first_.number, .file = 1};
    // A name never gets other contents, since a mirror may have the file.
    for (const LogPiece& piece : catalog_.points()[result_.removed_points].pieces) {
      if (piece.point == moved.point) moved.file = std::max(moved.file, piece.file + 1);
    }
    LogReader log(store_);
    std::string file;
    for (LogPiece& piece : first_.pieces) {
      const LogIndex first = checkpoints[piece.shard];
      if (piece.first > first || (piece.first == first && piece.point == moved.point)) continue;
      FLOTILLA_ASSIGN_OR_RETURN(std::vector<raft::Entry> entries, log.Read(piece));
      std::erase_if(entries, [first](const raft::Entry& entry) { return entry.index < first; });
      const std::string bytes = EncodeEntries(entries);
      piece = {piece.shard, first,       piece.last,   moved.point,
               moved.file,  file.size(), bytes.size(), Crc32c(bytes)};
      file += bytes;
    }
    return file.empty() ? absl::OkStatus() : Write(NameOf(moved), file);
  }

  absl::Status WriteFirstPoint() {
    return Write(kFirstPointName, EncodePoint(first_, PointVersion::k2));
  }

  // The user has asked for the old points to go. A file may go with them if no kept point names it:
  // Run has checked the files that those name, and Write has read the new ones back.
  absl::Status RemoveUnusedFiles() {
    FLOTILLA_ASSIGN_OR_RETURN(auto lock, LockFiles());
    FLOTILLA_RETURN_IF_ERROR(catalog_.LoadNewPoints(store_));
    FLOTILLA_RETURN_IF_ERROR(catalog_.damage());
    std::vector<const Point*> kept = KeptPoints();
    // A restore will read the stored first point, so that is the one to ask.
    Point stored;
    if (first_.number > 1 && !options_.dry_run) {
      FLOTILLA_ASSIGN_OR_RETURN(stored, ReadPoint(store_, kFirstPointName));
      if (stored.number != first_.number || stored.cluster != first_.cluster) {
        return absl::DataLossError(std::string(kFirstPointName) + " has been replaced meanwhile");
      }
      kept.front() = &stored;
    }
    std::set<std::string> used;
    for (const Point* point : kept) {
      for (const Base& base : point->bases) {
        for (const storage::SnapshotFile& table : base.manifest.files) used.insert(NameOf(table));
      }
      for (const LogPiece& piece : point->pieces) used.insert(NameOf(piece));
    }
    FLOTILLA_RETURN_IF_ERROR(RemoveBelow(kTablesDir, UINT64_MAX, used));
    // `create` sees the new first point before it reads again, and it writes only higher numbers.
    lock.reset();
    // The first point's numbered file stays. Release 0.2.0 would take the directory for empty.
    FLOTILLA_RETURN_IF_ERROR(RemoveBelow(kPointsDir, first_.number, used));
    return RemoveBelow(kLogDir, catalog_.points().back().number + 1, used);
  }

  absl::Status RemoveBelow(const char* dir, uint64_t number, const std::set<std::string>& used) {
    const absl::StatusOr<std::vector<std::string>> names = store_.List(dir);
    // Object stores and archives keep no empty directories.
    if (!names.ok()) return absl::IsNotFound(names.status()) ? absl::OkStatus() : names.status();
    for (const std::string& plain : *names) {
      const std::string name = JoinPath(dir, plain);
      if (NumberInName(plain).value_or(number) >= number || used.contains(name)) continue;
      if (options_.dry_run && !passed_over_.insert(name).second) continue;
      FLOTILLA_ASSIGN_OR_RETURN(const uint64_t size, store_.SizeOf(name));
      result_.removed_bytes += size;
      if (!options_.dry_run) FLOTILLA_RETURN_IF_ERROR(store_.Remove(name));
    }
    return absl::OkStatus();
  }

  absl::Status Write(const std::string& name, std::string_view bytes) {
    result_.written_bytes += bytes.size();
    return options_.dry_run ? absl::OkStatus() : store_.PutAndVerify(name, bytes);
  }

  absl::StatusOr<std::unique_ptr<FileLock>> LockFiles() {
    if (options_.dry_run) return std::make_unique<FileLock>();
    absl::StatusOr<std::unique_ptr<FileLock>> lock =
        AwaitLock(store_, kFilesLock, options_.patience, options_.wait);
    if (absl::IsFailedPrecondition(lock.status())) {
      return WithHint(absl::UnavailableError("backup create is still adding a restore point"),
                      "run it again later, or with a longer --timeout");
    }
    FLOTILLA_RETURN_IF_ERROR(RefuseOldWriter(store_));
    return lock;
  }

  DirStore& store_;
  const Workshop& workshop_;
  const PruneOptions& options_;
  Catalog catalog_;  // from before the pruning
  Point first_;
  std::set<std::string> passed_over_;  // the files that a dry run has counted
  Pruned result_;
};

}  // namespace

absl::StatusOr<Pruned> Prune(DirStore& store, const Workshop& workshop,
                             const PruneOptions& options) {
  absl::StatusOr<std::unique_ptr<FileLock>> lock = std::make_unique<FileLock>();
  if (!options.dry_run) lock = store.Lock(kPruneLock);
  if (absl::IsFailedPrecondition(lock.status())) {
    return WithHint(absl::UnavailableError("another backup prune is working on the directory"),
                    "wait until it has finished");
  }
  FLOTILLA_RETURN_IF_ERROR(lock.status());
  if (!options.dry_run) FLOTILLA_RETURN_IF_ERROR(RefuseOldWriter(store));
  FLOTILLA_ASSIGN_OR_RETURN(Catalog catalog, Catalog::Load(store));
  FLOTILLA_RETURN_IF_ERROR(catalog.damage());
  if (catalog.points().empty()) return absl::NotFoundError("the directory holds no restore point");
  // A run that was killed may have left a first point that a power cut would take back.
  if (!options.dry_run) FLOTILLA_RETURN_IF_ERROR(store.Sync(kPointsDir));
  return Pruner(store, workshop, options, std::move(catalog)).Run();
}

}  // namespace flotilla::backup
