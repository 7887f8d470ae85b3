#include "backup/catalog.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/check.h"
#include "base/status_macros.h"

namespace flotilla::backup {

namespace {

absl::StatusOr<Point> ReadPoint(Store& store, uint64_t number, const std::vector<Point>& earlier) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::string bytes, store.Get(NameOfPoint(number)));
  FLOTILLA_ASSIGN_OR_RETURN(Point point, DecodePoint(bytes));
  if (point.number != number || (!earlier.empty() && point.cluster != earlier.back().cluster)) {
    return absl::DataLossError("it belongs to another backup");
  }
  return point;
}

}  // namespace

absl::StatusOr<Catalog> Catalog::Load(Store& store) {
  FLOTILLA_ASSIGN_OR_RETURN(std::vector<std::string> names, store.List(kPointsFolder));
  // A writer that was interrupted leaves a temporary file.
  std::erase_if(names, [](const std::string& name) {
    return name.find_first_not_of("0123456789") != std::string::npos;
  });
  Catalog catalog;
  for (uint64_t number = 1; number <= names.size(); ++number) {
    absl::StatusOr<Point> point = ReadPoint(store, number, catalog.points_);
    if (!point.ok()) {
      catalog.damage_ = Annotate(point.status(), NameOfPoint(number));
      break;
    }
    for (const Base& base : point->bases) catalog.Add(base);
    for (const LogPiece& piece : point->pieces) catalog.Add(piece);
    catalog.Close(*std::move(point));
  }
  return catalog;
}

void Catalog::Add(const LogPiece& piece) {
  History& history = shards_[piece.shard];
  const bool goes_on = !history.pieces.empty() && history.pieces.back().last.next() == piece.first;
  history.stretches[goes_on ? history.stretches.rbegin()->first : piece.first.prev()] = piece.last;
  history.pieces.push_back(piece);
}

std::vector<const Base*> Catalog::BasesFor(ShardId shard, LogIndex end) const {
  const auto found = shards_.find(shard);
  if (found == shards_.end()) return {};
  const History& history = found->second;
  const auto behind = history.stretches.lower_bound(end);
  const bool has_log = behind != history.stretches.begin() && std::prev(behind)->second >= end;
  const LogIndex oldest = has_log ? std::prev(behind)->first : end;
  std::vector<const Base*> bases;
  for (auto base = history.bases.rbegin(); base != history.bases.rend(); ++base) {
    if (oldest <= base->index && base->index <= end) bases.push_back(&*base);
  }
  return bases;
}

bool Catalog::Complete(Recipe& recipe, ShardId shard, LogIndex end,
                       const std::map<ShardId, LogIndex>& floors) const {
  const LogIndex floor = floors.contains(shard) ? floors.at(shard) : LogIndex();
  for (const Base* base : BasesFor(shard, end)) {
    if (base->parent.is_none()) {
      if (base->index > floor && base->log_time > recipe.time) continue;
      recipe.checkpoint = *base;
    } else if (!Complete(recipe, base->parent, base->index, floors)) {
      continue;
    }
    Recipe::Leg& leg = recipe.legs.emplace_back(Recipe::Leg{shard, floor, end});
    std::ranges::copy_if(
        shards_.at(shard).pieces, std::back_inserter(leg.pieces),
        [&](const LogPiece& piece) { return piece.last > base->index && piece.first <= end; });
    return true;
  }
  return false;
}

absl::StatusOr<std::vector<Recipe>> Catalog::RecipesFor(WallTime time) const {
  absl::Status lacking = absl::OutOfRangeError("the backup does not reach this time");
  const auto after = std::ranges::lower_bound(points_, time, {}, &Point::time);
  if (after == points_.end()) return lacking;
  // What an earlier point has seen is in, whatever a wrong clock has stamped on it.
  std::map<ShardId, LogIndex> floors;
  const auto seen = std::ranges::upper_bound(points_, time, {}, &Point::time);
  if (seen != points_.begin()) {
    for (const Mark& mark : std::prev(seen)->marks) floors[mark.shard] = mark.floor;
  }
  std::vector<Recipe> recipes;
  for (const Mark& mark : after->marks) {
    Recipe& recipe = recipes.emplace_back(Recipe{mark, time});
    if (!Complete(recipe, mark.shard, mark.end, floors)) return lacking;
    FLOTILLA_CHECK(!recipe.legs.empty());
    FLOTILLA_CHECK_EQ(recipe.legs.back().shard, mark.shard);
    FLOTILLA_CHECK(recipe.checkpoint.parent.is_none());
  }
  return recipes;
}

WallTime Catalog::Earliest(ShardId shard, LogIndex end) const {
  WallTime earliest = WallTime::max();
  for (const Base* base : BasesFor(shard, end)) {
    earliest = std::min(
        earliest, base->parent.is_none() ? base->log_time : Earliest(base->parent, base->index));
  }
  return earliest;
}

std::vector<TimeSpan> Catalog::Spans() const {
  std::vector<TimeSpan> spans;
  for (const Point& point : points_) {
    WallTime from;
    for (const Mark& mark : point.marks) from = std::max(from, Earliest(mark.shard, mark.end));
    // The checkpoints of a cluster that was never written to have no stamp.
    from = std::min(from == WallTime() ? points_.front().time : from, point.time);
    if (spans.empty() || from > spans.back().to) spans.push_back({from, from});
    spans.back().to = point.time;
  }
  return spans;
}

bool Catalog::Reaches(ShardId shard, LogIndex floor, LogIndex end) const {
  return std::ranges::any_of(BasesFor(shard, end),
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
