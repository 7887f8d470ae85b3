#include "tests/simulation/backup/dir_judge.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "backup/cluster.h"
#include "backup/restore.h"
#include "base/coding.h"
#include "kv/rows/rows.h"
#include "tests/simulation/backup/row_collector.h"
#include "tests/simulation/backup/tool_faults.h"

namespace flotilla::simulation {

namespace {

constexpr int kTimesBetweenPoints = 8;

std::vector<const backup::Point*> AllPoints(const backup::Catalog& catalog) {
  std::vector<const backup::Point*> points;
  for (const backup::Point& point : catalog.points()) points.push_back(&point);
  if (catalog.idle_point().has_value()) points.push_back(&catalog.newest());
  return points;
}

bool BeginsWithin(const backup::Point& before, const backup::Recipe& recipe) {
  const auto mark = std::ranges::find(before.marks, recipe.checkpoint.shard, &backup::Mark::shard);
  return mark == before.marks.end() || recipe.checkpoint.index > mark->floor;
}

}  // namespace

DirJudge::DirJudge(FaultyCluster& source, const WriteLedger& ledger, const Transfers& transfers,
                   SimDisk& disk)
    : source_(source),
      ledger_(ledger),
      transfers_(transfers),
      store_(disk, kBackupDir),
      random_(source.run().world.Stream("folder judge")),
      engines_(CliEngines(scratch_)) {}

void DirJudge::OnAttemptBegun() { attempts_.push_back({.began = source_.now()}); }

void DirJudge::OnPointAdded(const backup::Catalog& catalog) {
  last_promised_ = catalog.points().back().number;
  last_promise_began_ = attempts_.back().began;
}

void DirJudge::OnPruneBegun(const backup::Catalog& catalog, const backup::PruneOptions& options) {
  const uint64_t last = catalog.points().back().number;
  uint64_t first = last + 1 - std::min(last, options.keep_last);
  if (options.keep_within.has_value()) {
    const WallTime until = std::min(options.now, catalog.newest().time);
    for (const backup::Point* point : AllPoints(catalog)) {
      // The times just before a point need the one before it.
      if (until - *options.keep_within < point->time && point->time <= until) {
        first = std::min(first, point->number - 1);
      }
    }
  }
  first_kept_ = std::max(first_kept_, first);
}

std::optional<backup::Catalog> DirJudge::LoadCatalog() {
  absl::StatusOr<backup::Catalog> catalog = backup::Catalog::Load(store_);
  const bool is_empty = catalog.ok() ? catalog->damage().ok() && catalog->points().empty()
                                     : absl::IsNotFound(catalog.status());
  if (is_empty && last_promised_ == 0) return std::nullopt;
  std::string wrong;
  if (!catalog.ok() || !catalog->damage().ok()) {
    wrong = (catalog.ok() ? catalog->damage() : catalog.status()).ToString();
  } else if (is_empty || catalog->points().back().number < last_promised_ ||
             AttemptOf(catalog->newest()).began < last_promise_began_) {
    wrong = "the newest point is gone";
  } else if (catalog->points().front().number > first_kept_) {
    wrong = absl::StrCat("point ", first_kept_, " is gone");
  } else {
    return *std::move(catalog);
  }
  source_.record().Fail("cannot be restored: " + wrong);
  return std::nullopt;
}

const DirJudge::Attempt& DirJudge::AttemptOf(const backup::Point& point) const {
  return attempts_[attempt_of_.at(point.time)];
}

bool DirJudge::HasTrueTime(const backup::Point& point) const {
  const Duration when = source_.WhenWas(point.time);
  return AttemptOf(point).began <= when && when <= AttemptOf(point).ended;
}

DirJudge::Choice DirJudge::ChoiceOf(const backup::Point& point) const {
  return {point.time, {AttemptOf(point).began, AttemptOf(point).ended}};
}

CopyBounds DirJudge::BoundsAt(const backup::Catalog& catalog, WallTime time,
                              const std::vector<backup::Recipe>& recipes) const {
  const Duration when = source_.WhenWas(time);
  if (!source_.has_wrong_clocks()) return {when, when};
  const backup::Point* before = nullptr;
  const backup::Point* after = nullptr;
  for (const backup::Point* point : AllPoints(catalog)) {
    if (point->time <= time && (before == nullptr || point->time > before->time)) before = point;
    if (point->time >= time && (after == nullptr || point->time < after->time)) after = point;
  }
  if (before == nullptr) return {Duration::zero(), AttemptOf(*after).ended};
  CopyBounds bounds{AttemptOf(*before).began, AttemptOf(*after).ended};
  if (source_.has_drifting_clocks() || !HasTrueTime(*before) || !HasTrueTime(*after)) return bounds;
  // Every wrong stamp shows between two true times. It leaves a write open only while a point is
  // being taken, or if a checkpoint hides the stamp.
  source_.record().Mark("backup.time_beside_wrong_clock");
  bounds.has_acknowledged_before =
      std::max(bounds.has_acknowledged_before, std::min(when, AttemptOf(*after).began));
  const auto hides = [before](const backup::Recipe& one) { return BeginsWithin(*before, one); };
  if (std::ranges::none_of(recipes, hides)) {
    bounds.lacks_sent_after = std::max(when, AttemptOf(*before).ended);
  }
  return bounds;
}

bool DirJudge::CheckRestore(const backup::Catalog& catalog, const Choice& choice, bool may_refuse) {
  RowCollector rows;
  const backup::RestoreOptions options{.time = choice.time,
                                       .prefix = random_.Chance(1, 8) ? "h" : "",
                                       .now = [] { return WallTime(); }};
  const absl::Status restored =
      backup::Restore(catalog, {store_, scratch_, engines_, kBackupScratch}, rows, options)
          .status();
  const std::string where =
      absl::StrCat(" (at ", source_.WhenWas(choice.time) / std::chrono::milliseconds(1), " ms)");
  if (may_refuse && absl::IsOutOfRange(restored)) {
    source_.record().Mark("backup.time_refused");
    return false;
  }
  if (!restored.ok()) source_.record().Fail("cannot be restored: " + restored.ToString() + where);
  for (const std::string& key : ledger_.keys()) {
    const CopyBounds nothing{Duration::min(), Duration::min()};
    const std::string wrong = ledger_.Judge(
        key, rows.Find(key), key.starts_with(options.prefix) ? choice.bounds : nothing);
    if (!wrong.empty()) source_.record().Fail(wrong + where);
  }
  if (!options.prefix.empty()) return true;
  Transfers::Values values;
  for (const std::string& key : Transfers::Keys()) {
    Transfers::Add(key, rows.Find(key).contents, values);
  }
  const std::string wrong = transfers_.Judge(values, choice.bounds);
  if (!wrong.empty()) source_.record().Fail(wrong + where);
  return true;
}

void DirJudge::CheckNewest() {
  const std::optional<backup::Catalog> catalog = LoadCatalog();
  if (catalog.has_value()) CheckRestore(*catalog, ChoiceOf(catalog->newest()), false);
}

std::vector<DirJudge::Choice> DirJudge::CheckAll() {
  const std::optional<backup::Catalog> catalog = LoadCatalog();
  if (!catalog.has_value()) return {};
  const absl::Status verified =
      backup::Verify(*catalog, {store_, scratch_, engines_, kBackupScratch},
                     {.time = catalog->newest().time})
          .status();
  if (!verified.ok()) source_.record().Fail("cannot be restored: " + verified.ToString());
  std::vector<Choice> choices;
  for (const backup::Point* point : AllPoints(*catalog)) {
    CheckRestore(*catalog, choices.emplace_back(ChoiceOf(*point)), false);
    source_.record().Mark("backup.point_checked");
    const auto is_child = [](const backup::Base& base) { return !base.parent.is_none(); };
    if (std::ranges::any_of(point->bases, is_child)) source_.record().Mark("backup.split_followed");
  }
  const std::vector<backup::TimeSpan> spans = catalog->Spans();
  for (int i = 0; i < kTimesBetweenPoints && !source_.failed(); ++i) {
    const backup::TimeSpan span = random_.Pick(spans);
    if (span.from == span.to) continue;
    const WallTime time = span.from + Duration(random_.Below((span.to - span.from).count()));
    const auto recipes = catalog->RecipesFor(time);
    if (!recipes.ok()) {
      source_.record().Fail("cannot be restored: a listed time: " + recipes.status().ToString());
      break;
    }
    // Even with true clocks, a write that took long to commit has a stamp that looks wrong.
    const Choice choice{time, BoundsAt(*catalog, time, *recipes)};
    if (!CheckRestore(*catalog, choice, true)) continue;
    source_.record().Mark("backup.time_checked");
    choices.push_back(choice);
  }
  return choices;
}

}  // namespace flotilla::simulation
