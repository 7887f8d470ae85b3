#include "backup/catalog.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "backup/files.h"
#include "base/check.h"
#include "base/status_macros.h"

namespace flotilla::backup {

namespace {

absl::StatusOr<std::optional<std::string>> GetIfPresent(Store& store, const char* name) {
  absl::StatusOr<std::string> bytes = store.Get(name);
  if (absl::IsNotFound(bytes.status())) return std::nullopt;
  if (!bytes.ok()) return bytes.status();
  return std::optional(*std::move(bytes));
}

absl::Status LacksTime() { return absl::OutOfRangeError("the backup does not reach this time"); }

}  // namespace

Catalog::Floors Catalog::Floors::Of(const Point* point) {
  if (point == nullptr) return {};
  Floors floors{.point = point->number};
  for (const Mark& mark : point->marks) floors.of_shards[mark.shard] = mark.floor;
  return floors;
}

bool Catalog::Floors::Cover(const Base& base) const {
  const auto floor = of_shards.find(base.shard);
  return floor != of_shards.end() && base.index <= floor->second;
}

absl::StatusOr<Catalog> Catalog::Load(Store& store) {
  while (true) {
    Catalog catalog;
    FLOTILLA_RETURN_IF_ERROR(catalog.LoadOnce(store));
    FLOTILLA_ASSIGN_OR_RETURN(const bool is_outdated, catalog.IsOutdated(store));
    if (!is_outdated) return catalog;
  }
}

absl::Status Catalog::LoadOnce(Store& store) {
  FLOTILLA_ASSIGN_OR_RETURN(first_point_file_, GetIfPresent(store, kFirstPointName));
  if (first_point_file_.has_value()) {
    absl::StatusOr<Point> first = DecodePoint(*first_point_file_);
    damage_ = Annotate(first.status(), kFirstPointName);
    if (first.ok()) Add(*std::move(first));
  }
  FLOTILLA_RETURN_IF_ERROR(LoadNewPoints(store));
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> idle_file,
                            GetIfPresent(store, kIdlePointName));
  if (points_.empty() || !idle_file.has_value()) return absl::OkStatus();
  // The file holds no data, and stays behind when points follow. It counts only if it fits.
  const absl::StatusOr<Point> idle = DecodePoint(*idle_file);
  if (!idle.ok()) return absl::OkStatus();
  SetIdleUntil(idle->time);
  if (EncodePoint(*idle_point_) != *idle_file) idle_point_.reset();
  return absl::OkStatus();
}

absl::Status Catalog::LoadNewPoints(Store& store) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<std::string> names, store.List(kPointsDir));
  uint64_t last = 0;
  for (const std::string& name : names) {
    // A writer that was interrupted leaves a temporary file.
    const uint64_t number = NumberInName(name).value_or(0);
    if (JoinPath(kPointsDir, name) == NameOfPoint(number)) last = std::max(last, number);
  }
  uint64_t number = points_.empty() ? 0 : points_.back().number;
  while (damage_.ok() && ++number <= last) {
    absl::StatusOr<Point> point = ReadPoint(store, NameOfPoint(number));
    if (!point.ok()) {
      damage_ = point.status();
    } else if (point->number != number ||
               (!points_.empty() && point->cluster != points_.back().cluster)) {
      damage_ = absl::DataLossError(NameOfPoint(number) + ": it belongs to another backup");
    } else {
      Add(*std::move(point));
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> Catalog::IsOutdated(Store& store) const {
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> file,
                            GetIfPresent(store, kFirstPointName));
  return file != first_point_file_;
}

void Catalog::Close(Point point) {
  points_.push_back(std::move(point));
  idle_point_.reset();
}

void Catalog::Add(Point point) {
  for (const Base& base : point.bases) Add(base);
  for (const LogPiece& piece : point.pieces) Add(piece);
  Close(std::move(point));
}

void Catalog::SetIdleUntil(WallTime time) {
  const Point& last = points_.back();
  idle_point_ = Point{last.cluster, last.number + 1, time, last.marks};
  idle_point_->features = last.features;
  for (Mark& mark : idle_point_->marks) mark.floor = mark.end;
}

void Catalog::Add(const LogPiece& piece) {
  History& history = shards_[piece.shard];
  const bool goes_on = !history.pieces.empty() && history.pieces.back().last.next() == piece.first;
  history.stretches[goes_on ? history.stretches.rbegin()->first : piece.first.prev()] = piece.last;
  history.pieces.push_back(piece);
}

std::vector<const Base*> Catalog::BasesFor(ShardId shard, LogIndex end, uint64_t point) const {
  const auto found = shards_.find(shard);
  if (found == shards_.end()) return {};
  const History& history = found->second;
  const auto behind = history.stretches.lower_bound(end);
  const bool has_log = behind != history.stretches.begin() && std::prev(behind)->second >= end;
  const LogIndex oldest = has_log ? std::prev(behind)->first : end;
  std::vector<const Base*> bases;
  for (auto base = history.bases.rbegin(); base != history.bases.rend(); ++base) {
    if (base->first_point > point) continue;
    if (oldest <= base->index && base->index <= end) bases.push_back(&*base);
  }
  return bases;
}

Recipe::Leg Catalog::LegOf(ShardId shard, LogIndex start, LogIndex end) const {
  Recipe::Leg leg{shard, start, end};
  std::ranges::copy_if(
      shards_.at(shard).pieces, std::back_inserter(leg.pieces),
      [&](const LogPiece& piece) { return piece.last > start && piece.first <= end; });
  return leg;
}

bool Catalog::Extend(Recipe::Leg& leg, LogIndex end) const {
  if (end <= leg.end) return true;
  const auto is_whole = [&](const auto& one) { return one.first <= leg.end && end <= one.second; };
  if (std::ranges::none_of(shards_.at(leg.shard).stretches, is_whole)) return false;
  leg = LegOf(leg.shard, leg.start, end);
  return true;
}

bool Catalog::Complete(Recipe& recipe, ShardId shard, LogIndex end, WallTime time,
                       const Floors& floors) const {
  for (const Base* base : BasesFor(shard, end, floors.point)) {
    if (base->parent.is_none()) {
      if (!floors.Cover(*base) && base->log_time > time) continue;
      recipe.checkpoint = *base;
    } else if (!Complete(recipe, base->parent, base->index, time, floors)) {
      continue;
    }
    recipe.legs.push_back(LegOf(shard, base->index, end));
    return true;
  }
  return false;
}

std::vector<TimelineEntry> Catalog::Timeline() const {
  std::vector<const Point*> all;
  all.reserve(points_.size() + 1);
  for (const Point& point : points_) all.push_back(&point);
  if (idle_point_.has_value()) all.push_back(&*idle_point_);
  return OrderByTime(all);
}

absl::StatusOr<Interval> Catalog::IntervalOf(WallTime time) const {
  const std::vector<TimelineEntry> timeline = Timeline();
  const auto after = std::ranges::upper_bound(
      timeline, time, {}, [](const TimelineEntry& entry) { return entry.point->time; });
  const Point* const before = after == timeline.begin() ? nullptr : std::prev(after)->point;
  if (before != nullptr && before->time == time) return Interval{before, before};
  if (after == timeline.end()) return LacksTime();
  if (after->previous != nullptr || after->is_start) return Interval{before, after->point};
  if (before == nullptr) return LacksTime();
  return absl::OutOfRangeError("the nodes' clocks have jumped, and this time cannot be placed");
}

absl::StatusOr<std::vector<Recipe>> Catalog::RecipesFor(WallTime time) const {
  FLOTILLA_ASSIGN_OR_RETURN(const Interval interval, IntervalOf(time));
  const Floors floors = Floors::Of(interval.before);
  std::vector<Recipe> recipes;
  for (const Mark& mark : interval.after->marks) {
    Recipe& recipe = recipes.emplace_back(Recipe{mark});
    if (!Complete(recipe, mark.shard, mark.end, time, floors)) return LacksTime();
    FLOTILLA_CHECK(!recipe.legs.empty());
    FLOTILLA_CHECK_EQ(recipe.legs.back().shard, mark.shard);
    FLOTILLA_CHECK(recipe.checkpoint.parent.is_none());
  }
  return recipes;
}

std::optional<Recipe> Catalog::RecipeUpTo(ShardId shard, LogIndex end, uint64_t point) const {
  Recipe recipe{.mark = {.shard = shard, .floor = end, .end = end}};
  if (!Complete(recipe, shard, end, WallTime::max(), {.point = point})) return std::nullopt;
  return recipe;
}

WallTime Catalog::Earliest(ShardId shard, LogIndex end, const Floors& floors) const {
  WallTime earliest = WallTime::max();
  for (const Base* base : BasesFor(shard, end, floors.point)) {
    if (base->parent.is_none() && floors.Cover(*base)) return WallTime();
    earliest =
        std::min(earliest, base->parent.is_none() ? base->log_time
                                                  : Earliest(base->parent, base->index, floors));
  }
  return earliest;
}

std::vector<TimeSpan> Catalog::Spans() const {
  std::vector<TimeSpan> spans;
  for (const auto& [point, previous, is_start] : Timeline()) {
    const Floors floors = Floors::Of(previous);
    WallTime from = previous == nullptr ? WallTime() : previous->time;
    for (const Mark& mark : point->marks) {
      from = std::max(from, Earliest(mark.shard, mark.end, floors));
    }
    // The checkpoints of a cluster that was never written to have no stamp.
    const bool reaches_back = previous != nullptr || (is_start && from != WallTime());
    from = reaches_back ? std::min(from, point->time) : point->time;
    if (spans.empty() || from > spans.back().to) spans.push_back({from, from});
    spans.back().to = point->time;
  }
  return spans;
}

bool Catalog::Reaches(ShardId shard, LogIndex floor, LogIndex end) const {
  return std::ranges::any_of(BasesFor(shard, end, kAnyPoint),
                             [floor](const Base* base) { return base->index <= floor; });
}

const Base* Catalog::NewestBase(ShardId shard) const {
  const auto found = shards_.find(shard);
  if (found == shards_.end() || found->second.bases.empty()) return nullptr;
  return &found->second.bases.back();
}

const LogPiece* Catalog::NewestPiece(ShardId shard) const {
  const auto found = shards_.find(shard);
  if (found == shards_.end() || found->second.pieces.empty()) return nullptr;
  return &found->second.pieces.back();
}

LogIndex Catalog::Position(ShardId shard) const {
  const Base* const base = NewestBase(shard);
  const LogPiece* const piece = NewestPiece(shard);
  return std::max(base == nullptr ? LogIndex() : base->index,
                  piece == nullptr ? LogIndex() : piece->last);
}

uint64_t Catalog::LogBytesBehind(const Base& base) const {
  const std::vector<LogPiece>& pieces = shards_.at(base.shard).pieces;
  uint64_t bytes = 0;
  for (auto piece = pieces.rbegin(); piece != pieces.rend() && piece->last > base.index; ++piece) {
    bytes += piece->size;
  }
  return bytes;
}

}  // namespace flotilla::backup
