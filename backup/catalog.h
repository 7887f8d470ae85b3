// All that the points of a backup say: which times it can restore, and from which files.
#ifndef FLOTILLA_BACKUP_CATALOG_H_
#define FLOTILLA_BACKUP_CATALOG_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "backup/point.h"
#include "backup/store.h"
#include "backup/timeline.h"

namespace flotilla::backup {

// How to rebuild one shard: open a checkpoint, and replay the log behind it.
struct Recipe {
  struct Leg {
    ShardId shard;
    // The entries behind `start` count, up to `end`.
    LogIndex start;
    LogIndex end;
    std::vector<LogPiece> pieces;
  };
  Mark mark;
  Base checkpoint;
  // Each leg but the last ends at the split that made the next one's shard.
  std::vector<Leg> legs;
};

// The points on both sides of a time. They are the same if it is a point's own time.
struct Interval {
  const Point* before = nullptr;  // null before the first point
  const Point* after = nullptr;
};

// Both ends belong to it.
struct TimeSpan {
  WallTime from;
  WallTime to;

  friend bool operator==(const TimeSpan&, const TimeSpan&) = default;
};

class Catalog {
 public:
  static constexpr uint64_t kAnyPoint = UINT64_MAX;

  // Reads the points up to the first damaged one. A store without any gives an empty catalog.
  static absl::StatusOr<Catalog> Load(Store& store);
  // Reads the points that have been added since.
  absl::Status LoadNewPoints(Store& store);
  // Whether the store has been pruned since Load.
  absl::StatusOr<bool> IsOutdated(Store& store) const;

  // Each shard's pieces must come in the order of its log.
  void Add(const Base& base) { shards_[base.shard].bases.push_back(base); }
  void Add(const LogPiece& piece);
  // The point's bases and pieces were added before.
  void Close(Point point);
  // Does all three for a whole point.
  void Add(Point point);
  // The last point's state has lasted until `time`.
  void SetIdleUntil(WallTime time);

  // Their numbers are consecutive.
  const std::vector<Point>& points() const { return points_; }
  const std::optional<Point>& idle_point() const { return idle_point_; }
  // The idle point, or else the last one. Precondition: there is a point.
  const Point& newest() const { return idle_point_.has_value() ? *idle_point_ : points_.back(); }
  // Tells why the points behind the last one are unusable. It is OK when there are none.
  const absl::Status& damage() const { return damage_; }

  // kOutOfRange, here and below: the backup lacks this time.
  absl::StatusOr<Interval> IntervalOf(WallTime time) const;
  // One recipe for each shard. They reach to the end of the interval, and CutLogs shortens them.
  absl::StatusOr<std::vector<Recipe>> RecipesFor(WallTime time) const;
  // Rebuilds one shard as of an entry, if the backup can, from a base that serves at that point.
  std::optional<Recipe> RecipeUpTo(ShardId shard, LogIndex end, uint64_t point = kAnyPoint) const;
  // Makes the leg reach `end` at least. Returns false if the log does not.
  bool Extend(Recipe::Leg& leg, LogIndex end) const;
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

  // The entries up to a shard's floor count, whatever their stamps say.
  struct Floors {
    uint64_t point = 0;  // that has them
    std::map<ShardId, LogIndex> of_shards{};

    static Floors Of(const Point* point);
    bool Cover(const Base& base) const;
  };

  absl::Status LoadOnce(Store& store);
  std::vector<TimelineEntry> Timeline() const;
  // Lists the bases that serve at `point`, and from which the log is whole up to `end`, the newest
  // first.
  std::vector<const Base*> BasesFor(ShardId shard, LogIndex end, uint64_t point) const;
  Recipe::Leg LegOf(ShardId shard, LogIndex start, LogIndex end) const;
  // Adds the checkpoint and the legs, if there are any for that time.
  bool Complete(Recipe& recipe, ShardId shard, LogIndex end, WallTime time,
                const Floors& floors) const;
  WallTime Earliest(ShardId shard, LogIndex end, const Floors& floors) const;

  std::vector<Point> points_;
  std::optional<Point> idle_point_;
  std::optional<std::string> first_point_file_;  // as Load has found it
  std::map<ShardId, History> shards_;
  absl::Status damage_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_CATALOG_H_
