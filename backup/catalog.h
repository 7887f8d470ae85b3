// All that the points of a backup say: which times it can restore, and from which files.
#ifndef FLOTILLA_BACKUP_CATALOG_H_
#define FLOTILLA_BACKUP_CATALOG_H_

#include <map>
#include <optional>
#include <vector>

#include "absl/status/statusor.h"
#include "backup/point.h"
#include "backup/store.h"

namespace flotilla::backup {

// How to rebuild one shard: open a checkpoint, and replay the log behind it.
struct Recipe {
  struct Leg {
    ShardId shard;
    // The entries up to `floor` count. Those behind count until one is stamped after `time`.
    LogIndex floor;
    LogIndex end;
    std::vector<LogPiece> pieces;
  };
  Mark mark;
  WallTime time;
  Base checkpoint;
  // Each leg but the last ends at the split that made the next one's shard.
  std::vector<Leg> legs;
};

// Both ends belong to it.
struct TimeSpan {
  WallTime from;
  WallTime to;

  friend bool operator==(const TimeSpan&, const TimeSpan&) = default;
};

class Catalog {
 public:
  // Reads the points up to the first damaged one. A store without any gives an empty catalog.
  static absl::StatusOr<Catalog> Load(Store& store);

  // Each shard's pieces must come in the order of its log.
  void Add(const Base& base) { shards_[base.shard].bases.push_back(base); }
  void Add(const LogPiece& piece);
  // The point's bases and pieces were added before.
  void Close(Point point) { points_.push_back(std::move(point)); }

  const std::vector<Point>& points() const { return points_; }
  // Tells why the points behind the last one are unusable. It is OK when there are none.
  const absl::Status& damage() const { return damage_; }

  // One recipe for each shard. kOutOfRange: the backup lacks this time.
  absl::StatusOr<std::vector<Recipe>> RecipesFor(WallTime time) const;
  std::vector<TimeSpan> Spans() const;

  // Whether the shard can be rebuilt up to `end`, from a base at or before `floor`.
  bool Reaches(ShardId shard, LogIndex floor, LogIndex end) const;
  // These two return null if the shard has none.
  const Base* NewestBase(ShardId shard) const;
  const LogPiece* NewestPiece(ShardId shard) const;
  // The last index that a base or a piece has.
  LogIndex Position(ShardId shard) const;
  uint64_t LogBytesBehind(const Base& base) const;

 private:
  struct History {
    std::vector<Base> bases;
    std::vector<LogPiece> pieces;
    // The log is whole from behind each key up to its value.
    std::map<LogIndex, LogIndex> stretches;
  };

  // Lists the bases from which the log is whole up to `end`, the newest first.
  std::vector<const Base*> BasesFor(ShardId shard, LogIndex end) const;
  // Adds the checkpoint and the legs, if there are any for the recipe's time.
  bool Complete(Recipe& recipe, ShardId shard, LogIndex end,
                const std::map<ShardId, LogIndex>& floors) const;
  WallTime Earliest(ShardId shard, LogIndex end) const;

  std::vector<Point> points_;
  std::map<ShardId, History> shards_;
  absl::Status damage_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_CATALOG_H_
