#include "tests/simulation/store/callers/backups.h"

#include <map>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "backup/archiver.h"
#include "backup/restore.h"
#include "base/check.h"
#include "flotilla/v1/auth.pb.h"
#include "tests/simulation/backup/row_collector.h"
#include "tests/simulation/backup/sim_backup_client.h"
#include "tests/simulation/backup/tool_faults.h"
#include "tests/simulation/machine/sim_leveldb.h"
#include "tests/simulation/store/model/resp_text.h"

namespace flotilla::simulation::store {

namespace {

constexpr char kDirOfBackups[] = "/backup";

KeyContents ContentsOfKey(const StoredKey& key) {
  const ModelFields& fields = key.fields;
  if (fields.list == nullptr) return {.value = key.value};
  if (fields.type == kv::ValueType::kHash)
    return {.fields = {fields.list->begin(), fields.list->end()}};
  KeyContents contents{.tree = fields.type};
  for (const auto& [name, more] : *fields.list) {
    contents.texts.push_back(name);
    if (fields.type == kv::ValueType::kSortedSet) contents.texts.push_back(more);
    for (const std::string& text : RespTexts(more)) contents.texts.push_back(text);
  }
  return contents;
}

// A restore leaves leased keys out.
bool IsRestoredAs(const KeyState& state, const FoundKey& found) {
  if (state == nullptr || !state->lease.empty()) return !found.contents.exists();
  return found.contents == ContentsOfKey(*state) && found.version == state->version &&
         found.created_version == state->created_version &&
         std::cmp_equal(found.expire_unix_ms, state->expire_unix_ms);
}

std::string CheckRestored(const CallerContext& context, RowCollector& rows, const Moment& begun,
                          const Moment& ended, WallTime time) {
  const Timeline& timeline = context.oracle.timeline();
  std::map<std::string, std::set<size_t>> positions;
  std::vector<std::string> names = context.options.all_keys;
  for (const std::string& key : context.options.all_keys)
    names.push_back(NameIn(kSecondDatabase, key));
  for (const std::string& key : names) {
    const FoundKey found = rows.Find(KeyOfName(key), DatabaseOf(key));
    for (size_t at = begun.position; at <= ended.position; ++at) {
      const KeyState state = timeline.At(key, at);
      // The shard's clock stands still while it has no leader, but a restore goes by the wall
      // clock.
      const bool has_expired = state != nullptr && state->deadline_ms != 0 &&
                               (state->HasExpired(timeline.ClockBefore(key, ended.time)) ||
                                WallTime(std::chrono::milliseconds(state->expire_unix_ms)) < time);
      if (IsRestoredAs(state, found) || (has_expired && !found.contents.exists()))
        positions[key].insert(at);
    }
    if (!positions.contains(key))
      return absl::StrCat("restored wrongly: ", key, " has version ", found.version,
                          ", unlike at positions ", begun.position, " to ", ended.position);
  }
  for (size_t commit = begun.position; commit < ended.position; ++commit) {
    bool has_part = false;
    bool lacks_part = false;
    for (const auto& [key, state] : timeline[commit].changes) {
      if (IsLeaseName(key)) continue;
      has_part = has_part || *positions[key].begin() > commit;
      lacks_part = lacks_part || *positions[key].rbegin() <= commit;
    }
    if (has_part && lacks_part) return "restored in part: " + timeline.Describe(commit);
  }
  return "";
}

}  // namespace

bool Backups::Follow(Duration time) {
  const Duration end = cluster_.now() + time;
  SimBackupClient source(cluster_, disk_, context_.random.Split());
  backup::DirStore store(disk_, kDirOfBackups);
  FLOTILLA_CHECK(store.Create().ok());
  backup::Catalog catalog = backup::Catalog::Load(store).value();
  backup::Archiver archiver(source, store, catalog, {});
  absl::Status added;
  do {
    cluster_.RunFor(context_.random.Exponential(time / 10));
    const Moment begun = context_.Now();
    added = archiver.AddPoint().status();
    cluster_.record().Trace("backup: " + added.ToString());
    // The next point takes the place of one that has found no change.
    if (added.ok() && !catalog.idle_point().has_value())
      points_.push_back({catalog.newest().time, begun, context_.Now()});
    if (added.ok()) source.RecordBackup(catalog.newest().time);
    const UserCall call{
        .user = "root", .needs = {{v1::PERMISSION_ADMINISTER, ""}}, .begun = begun.time};
    if (added.ok() && !context_.access.MayServe(call))
      cluster_.record().Fail("access: no policy in force allows a backup");
    const bool is_denied = (absl::IsPermissionDenied(added) || absl::IsUnauthenticated(added)) &&
                           context_.access.MayDeny(call);
    if (!added.ok() && !absl::IsUnavailable(added) && !absl::IsAborted(added) && !is_denied)
      cluster_.record().Fail("backup create fails: " + added.ToString());
  } while (cluster_.now() < end && !cluster_.failed());
  return added.ok();
}

void Backups::Check() {
  backup::DirStore store(disk_, kDirOfBackups);
  storage::MapEngineSource maps = CliEngines(disk_);
  const auto leveldb = context_.run.options.real_leveldb
                           ? NewSimLevelDB(context_.run.world, {.disk = disk_})
                           : nullptr;
  storage::EngineSource& engines = leveldb != nullptr ? *leveldb : maps;
  for (const Point& point : points_) {
    RowCollector rows;
    const absl::Status restored =
        backup::Restore(backup::Catalog::Load(store).value(), {store, disk_, engines, "/scratch"},
                        rows, {.time = point.time, .now = [] { return WallTime(); }})
            .status();
    const std::string broken =
        restored.ok() ? CheckRestored(context_, rows, point.begun, point.ended, point.time)
                      : "cannot be restored: " + restored.ToString();
    if (!broken.empty()) return cluster_.record().Fail(broken);
    cluster_.record().Mark("backup.point_checked");
  }
}

}  // namespace flotilla::simulation::store
