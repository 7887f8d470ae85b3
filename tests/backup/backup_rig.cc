#include "tests/backup/backup_rig.h"

#include <cstdlib>

#include "base/check.h"
#include "base/status_macros.h"

namespace flotilla::backup {

Writer::Writer(Cluster& cluster, Disk& disk) : store_(disk, "backup") {
  FLOTILLA_CHECK(store_.Create().ok());
  catalog_ = Catalog::Load(store_).value();
  archiver_.emplace(cluster, store_, catalog_, Archiver::Options());
}

absl::StatusOr<WallTime> Writer::AddPoint() {
  FLOTILLA_RETURN_IF_ERROR(catalog_.damage());
  FLOTILLA_RETURN_IF_ERROR(archiver_->AddPoint().status());
  return catalog_.newest().time;
}

Scratch::Scratch() : dir(testing::TempDir() + "backup_XXXXXX") {
  FLOTILLA_CHECK(::mkdtemp(dir.data()) != nullptr);
}

Scratch::~Scratch() { EXPECT_TRUE(disk.RemoveTree(dir).ok()); }

BackupRig::Moment BackupRig::Note() {
  cluster_.Pause(std::chrono::seconds(10));
  Moment moment{cluster_.WallNow(), cluster_.Keys()};
  cluster_.Pause(std::chrono::seconds(10));
  return moment;
}

absl::Status BackupRig::RestoreInto(FakeCluster& target, WallTime time) {
  const RestoreOptions options{.time = time, .now = [this] { return cluster_.WallNow(); }};
  const Catalog catalog = Load();
  FLOTILLA_RETURN_IF_ERROR(catalog.damage());
  return Restore(catalog, workshop(), target, options).status();
}

testing::AssertionResult BackupRig::Restores(const Moment& moment) {
  FakeCluster target(ClusterId(13));
  const absl::Status restored = RestoreInto(target, moment.time);
  if (!restored.ok()) return testing::AssertionFailure() << restored;
  if (target.Keys() != moment.keys) {
    return testing::AssertionFailure() << "it gives " << testing::PrintToString(target.Keys())
                                       << " for " << testing::PrintToString(moment.keys);
  }
  for (const TimeSpan& span : Load().Spans()) {
    if (span.from <= moment.time && moment.time <= span.to) return testing::AssertionSuccess();
  }
  return testing::AssertionFailure() << "no span has this time";
}

testing::AssertionResult BackupRig::Refuses(WallTime time) {
  FakeCluster target(ClusterId(13));
  const absl::Status restored = RestoreInto(target, time);
  if (!absl::IsOutOfRange(restored)) return testing::AssertionFailure() << restored;
  // The refusal has left the cluster serving.
  target.Put("k", "v");
  return testing::AssertionSuccess();
}

std::map<std::string, uint64_t> BackupRig::Files() {
  std::map<std::string, uint64_t> files;
  for (const char* dir : {kPointsDir, kTablesDir, kLogDir}) {
    const std::vector<std::string> names = store_.List(dir).value();
    for (const std::string& name : names) {
      files[JoinPath(dir, name)] = store_.SizeOf(JoinPath(dir, name)).value();
    }
  }
  return files;
}

}  // namespace flotilla::backup
