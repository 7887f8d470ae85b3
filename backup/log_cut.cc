#include "backup/log_cut.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <variant>

#include "backup/dependencies.h"
#include "backup/files.h"
#include "base/status_macros.h"
#include "kv/command.h"

namespace flotilla::backup {

namespace {

bool IsUpkeep(std::string_view bytes) {
  const absl::StatusOr<kv::Command> command = kv::DecodeCommand(bytes);
  if (!command.ok()) return false;
  const kv::Operation& operation = command->operation;
  if (kv::RoleOf(operation) != kv::Role::kInternal) {
    return std::holds_alternative<kv::KeepAlive>(operation);
  }
  return !std::holds_alternative<kv::SplitShard>(operation) &&
         !std::holds_alternative<kv::DecideTxn>(operation) &&
         !std::holds_alternative<kv::RestorePage>(operation);
}

// Where the shard stood at a point. One that did not exist yet stands before all its entries.
Mark MarkAt(const Point* point, ShardId shard) {
  if (point == nullptr) return {};
  const auto mark = std::ranges::find(point->marks, shard, &Mark::shard);
  return mark == point->marks.end() ? Mark() : *mark;
}

// Takes the entries of one shard in order. The cut lies before the first one that is stamped after
// the time. A stamp says nothing if it lies outside the interval, or well before an earlier stamp.
class CutFinder {
 public:
  CutFinder(const Interval& interval, WallTime time, const Recipe& recipe)
      : time_(time),
        since_(interval.before == nullptr ? WallTime() : interval.before->time),
        until_(interval.after->time),
        before_(MarkAt(interval.before, recipe.mark.shard)),
        after_(recipe.mark),
        cut_(std::max(before_.floor, recipe.legs.back().start)),
        greatest_(since_) {}

  LogIndex cut() const { return cut_; }
  bool is_certain() const { return since_ == until_ || !(is_shown_twice_ || has_unplaced_write_); }

  void Take(const raft::Entry& entry) {
    if (entry.kind != raft::EntryKind::kCommand) return;
    const absl::StatusOr<kv::EntryPayload> payload = kv::DecodeEntryPayload(View(entry.payload));
    // A malformed entry counts as early, so that applying it reports the damage.
    const WallTime stamp = payload.ok() ? payload->log_time : time_;
    const bool is_outside = stamp < since_ - kClockTolerance || stamp > until_ + kClockTolerance;
    const bool is_wrong = is_outside || stamp < greatest_ - kClockTolerance;
    if (!is_outside) greatest_ = std::max(greatest_, stamp);
    if (!is_past_ && (is_wrong ? entry.index <= before_.end : stamp <= time_)) {
      cut_ = entry.index;
      has_write_behind_ = has_unplaced_write_ = false;
      return;
    }
    // What the later point has not seen before its time needs no stamp to be late.
    if (!has_write_behind_ && entry.index <= after_.floor && ChangesData(entry)) {
      has_write_behind_ = true;
      has_unplaced_write_ = is_wrong && !is_past_;
    }
    is_shown_twice_ |= is_past_ && is_wrong && !is_outside && stamp <= time_ && has_write_behind_;
    is_past_ |= !is_wrong;
  }

 private:
  const WallTime time_;
  const WallTime since_;
  const WallTime until_;
  const Mark before_;
  const Mark after_;

  LogIndex cut_;
  WallTime greatest_;     // of the stamps inside the interval
  bool is_past_ = false;  // a credible stamp has been after the time
  bool has_write_behind_ = false;
  bool has_unplaced_write_ = false;
  bool is_shown_twice_ = false;
};

absl::StatusOr<LogIndex> FindCut(Store& store, const Interval& interval, WallTime time,
                                 const Recipe& recipe) {
  CutFinder finder(interval, time, recipe);
  const LogIndex first = finder.cut().next();
  LogReader log(store);
  for (const LogPiece& piece : recipe.legs.back().pieces) {
    if (piece.last < first) continue;
    FLOTILLA_ASSIGN_OR_RETURN(const std::vector<raft::Entry> entries, log.Read(piece));
    for (const raft::Entry& entry : entries) {
      if (entry.index < first || entry.index > recipe.mark.end) continue;
      // That release has not noted from which point on each checkpoint serves.
      if (interval.before != interval.after && !interval.after->features.transactions &&
          HasTxnSteps(entry)) {
        return absl::OutOfRangeError(
            "an older release of the CLI has archived the transactions around this time");
      }
      finder.Take(entry);
    }
  }
  if (finder.is_certain()) return finder.cut();
  return absl::OutOfRangeError("a clock was wrong around this time, and a write to shard " +
                               ToString(recipe.mark.shard) + " could lie before or after it");
}

}  // namespace

bool ChangesData(const raft::Entry& entry) {
  if (entry.kind != raft::EntryKind::kCommand) return false;
  const absl::StatusOr<kv::EntryPayload> payload = kv::DecodeEntryPayload(View(entry.payload));
  return !payload.ok() || !std::ranges::all_of(payload->commands, IsUpkeep);
}

absl::StatusOr<std::vector<Recipe>> CutLogs(const Catalog& catalog, Store& store, WallTime time) {
  FLOTILLA_ASSIGN_OR_RETURN(const Interval interval, catalog.IntervalOf(time));
  FLOTILLA_ASSIGN_OR_RETURN(std::vector<Recipe> recipes, catalog.RecipesFor(time));
  // Each shard has one cut, so that a parent and its child agree on whether the split is in.
  Cuts cuts;
  for (const Recipe& recipe : recipes) {
    FLOTILLA_ASSIGN_OR_RETURN(cuts[recipe.mark.shard], FindCut(store, interval, time, recipe));
  }
  FLOTILLA_RETURN_IF_ERROR(IncludeDependencies(catalog, store, recipes, cuts));
  for (Recipe& recipe : recipes) {
    const auto last = std::ranges::find_if(
        recipe.legs, [&cuts](const Recipe::Leg& leg) { return cuts[leg.shard] < leg.end; });
    if (last == recipe.legs.end()) continue;
    const LogIndex end = std::max(last->start, cuts[last->shard]);
    last->end = end;
    std::erase_if(last->pieces, [end](const LogPiece& piece) { return piece.first > end; });
    recipe.legs.erase(last + 1, recipe.legs.end());
  }
  return recipes;
}

}  // namespace flotilla::backup
