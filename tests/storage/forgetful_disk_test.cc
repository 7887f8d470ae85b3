// What a process leaves that is killed on a ForgetfulDisk. What every disk does is in
// tests/base/disk_contract_test.cc.
#include "storage/disks/forgetful_disk.h"

#include <map>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/posix/posix_disk.h"
#include "base/random.h"
#include "storage/disks/never_syncing_disk.h"
#include "tests/simulation/machine/sim_disk.h"
#include <gtest/gtest.h>

namespace flotilla::storage {
namespace {

using simulation::CrashModel;
using simulation::SimDisk;

constexpr char kData[] = "/data";
std::unique_ptr<File> OpenFile(Disk& disk, const std::string& path) {
  auto file = disk.Open(path, OpenMode::kCreateOrReuse);
  EXPECT_TRUE(file.ok()) << file.status();
  return *std::move(file);
}

std::string Contents(Disk& disk, const std::string& path) {
  return ReadWholeFile(disk, path).value_or("<missing>");
}

// All that a process would find, by path; directories end with '/'.
using Files = std::map<std::string, std::string>;
Files FilesIn(Disk& disk, const std::string& dir) {
  Files files;
  const auto names = disk.List(dir);
  EXPECT_TRUE(names.ok()) << names.status();
  for (const std::string& name : *names) {
    const std::string path = JoinPath(dir, name);
    if (disk.List(path).ok()) {
      files[path + "/"];
      files.merge(FilesIn(disk, path));
    } else {
      files[path] = Contents(disk, path);
    }
  }
  return files;
}

// What a kill of its user leaves of a disk: all, synced or not, for its cache lives on.
std::unique_ptr<SimDisk> CopyOf(Disk& disk) {
  auto copy = std::make_unique<SimDisk>(1);
  EXPECT_TRUE(copy->CreateDir(kData).ok());
  for (const auto& [path, contents] : FilesIn(disk, kData)) {
    if (path.ends_with('/')) {
      EXPECT_TRUE(copy->CreateDir(path.substr(0, path.size() - 1)).ok());
    } else {
      EXPECT_TRUE(OpenFile(*copy, path)->Write(0, contents).ok());
    }
  }
  return copy;
}

class ForgetfulDiskTest : public ::testing::Test {
 protected:
  ForgetfulDiskTest() {
    EXPECT_TRUE(below_.CreateDir(kData).ok());
    EXPECT_TRUE(below_.SyncDir("/").ok());
  }

  // What the next process finds after a kill; and after a power cut nothing else.
  Files AfterKill() {
    const std::unique_ptr<SimDisk> killed = CopyOf(below_);
    const std::unique_ptr<SimDisk> cut_off =
        below_.CloneAfterCrash(1, CrashModel::LoseAllUnsynced());
    ForgetfulDisk next(*killed, kData);
    Files files = FilesIn(next, kData);
    ForgetfulDisk after_cut(*cut_off, kData);
    EXPECT_EQ(FilesIn(after_cut, kData), files);
    return files;
  }

  SimDisk below_{1};
  ForgetfulDisk disk_{below_, kData};
};

TEST_F(ForgetfulDiskTest, AKillLosesWhatIsNotSyncedAndNothingElse) {
  const auto file = OpenFile(disk_, "/data/f");
  ASSERT_TRUE(file->Write(0, "synced").ok());
  ASSERT_TRUE(file->Sync().ok());
  EXPECT_EQ(AfterKill(), Files()) << "its name is not";
  ASSERT_TRUE(disk_.SyncDir(kData).ok());
  ASSERT_TRUE(file->Write(0, "unsync, and more").ok());
  EXPECT_EQ(Contents(disk_, "/data/f"), "unsync, and more");
  EXPECT_EQ(AfterKill(), (Files{{"/data/f", "synced"}}));
  ASSERT_TRUE(file->Truncate(2).ok());
  EXPECT_EQ(AfterKill(), (Files{{"/data/f", "synced"}}));
  ASSERT_TRUE(OpenFile(disk_, "/data/f")->Sync().ok()) << "whoever syncs it";
  EXPECT_EQ(AfterKill(), (Files{{"/data/f", "un"}}));
}

TEST_F(ForgetfulDiskTest, NamesAreDurableWithTheirDir) {
  ASSERT_TRUE(ReplaceFileDurably(disk_, "/data/f", "one").ok());
  ASSERT_TRUE(disk_.Rename("/data/f", "/data/g").ok());
  ASSERT_TRUE(disk_.Link("/data/g", "/data/h").ok());
  EXPECT_EQ(AfterKill(), (Files{{"/data/f", "one"}}));
  ASSERT_TRUE(disk_.SyncDir(kData).ok());
  EXPECT_EQ(AfterKill(), (Files{{"/data/g", "one"}, {"/data/h", "one"}}));
  ASSERT_TRUE(disk_.Remove("/data/g").ok());
  EXPECT_EQ(AfterKill().size(), 2u);
  ASSERT_TRUE(disk_.SyncDir(kData).ok());
  EXPECT_EQ(AfterKill(), (Files{{"/data/h", "one"}}));
}

TEST_F(ForgetfulDiskTest, ADirComesWithAllThatIsDurableInIt) {
  ASSERT_TRUE(disk_.CreateDir("/data/a/b").ok());
  ASSERT_TRUE(ReplaceFileDurably(disk_, "/data/a/b/f", "x").ok());
  OpenFile(disk_, "/data/a/b/unsynced");
  ASSERT_TRUE(disk_.SyncDir(kData).ok());
  EXPECT_EQ(AfterKill(), (Files{{"/data/a/", ""}}));
  ASSERT_TRUE(disk_.SyncDir("/data/a").ok());
  const Files whole = {{"/data/a/", ""}, {"/data/a/b/", ""}, {"/data/a/b/f", "x"}};
  EXPECT_EQ(AfterKill(), whole);
  ASSERT_TRUE(disk_.RemoveTree("/data/a").ok());
  EXPECT_FALSE(*disk_.Exists("/data/a"));
  EXPECT_EQ(AfterKill(), whole);
  ASSERT_TRUE(disk_.CreateDir("/data/a").ok());
  ASSERT_TRUE(disk_.SyncDir(kData).ok());
  EXPECT_EQ(AfterKill(), (Files{{"/data/a/", ""}})) << "another one of that name";
}

TEST_F(ForgetfulDiskTest, ADirMayReplaceOneThatWasEmptied) {
  ASSERT_TRUE(disk_.CreateDir("/data/a").ok());
  ASSERT_TRUE(ReplaceFileDurably(disk_, "/data/a/f", "x").ok());
  ASSERT_TRUE(disk_.SyncDir(kData).ok());
  ASSERT_TRUE(disk_.CreateDir("/data/b").ok());
  ASSERT_TRUE(disk_.Remove("/data/a/f").ok());
  ASSERT_TRUE(disk_.Rename("/data/b", "/data/a").ok());
  ASSERT_TRUE(disk_.SyncDir(kData).ok());
  EXPECT_EQ(AfterKill(), (Files{{"/data/a/", ""}}));
}

TEST_F(ForgetfulDiskTest, ATableThatIsRemovedLivesOnInACheckpoint) {
  ASSERT_TRUE(ReplaceFileDurably(disk_, "/data/table", "rows").ok());
  ASSERT_TRUE(disk_.CreateDir("/data/checkpoint").ok());
  ASSERT_TRUE(disk_.Link("/data/table", "/data/checkpoint/table").ok());
  ASSERT_TRUE(disk_.Remove("/data/table").ok());
  ASSERT_TRUE(disk_.SyncDir(kData).ok());
  EXPECT_EQ(AfterKill(), (Files{{"/data/checkpoint/", ""}}));
  ASSERT_TRUE(disk_.SyncDir("/data/checkpoint").ok());
  EXPECT_EQ(AfterKill(), (Files{{"/data/checkpoint/", ""}, {"/data/checkpoint/table", "rows"}}));
}

TEST_F(ForgetfulDiskTest, AKillAtAnyMomentLeavesAFileThatIsReplacedWhole) {
  for (uint64_t call = 1;; ++call) {
    SimDisk below(call);
    ASSERT_TRUE(below.CreateDir(kData).ok());
    ForgetfulDisk disk(below, kData);
    ASSERT_TRUE(ReplaceFileDurably(disk, "/data/f", "old contents").ok());
    below.DieAtCall(call);
    const bool done = ReplaceFileDurably(disk, "/data/f", "new").ok();
    below.KillProcess();
    ForgetfulDisk next(below, kData);
    const std::string contents = Contents(next, "/data/f");
    EXPECT_TRUE(contents == "new" || (!done && contents == "old contents")) << contents;
    if (done) break;
    ASSERT_LT(call, 100u);
  }
}

TEST_F(ForgetfulDiskTest, NothingIsLeftOfWhatHasGone) {
  {
    const auto file = OpenFile(disk_, "/data/f");
    ASSERT_TRUE(disk_.SyncDir(kData).ok());
    ASSERT_TRUE(disk_.Remove("/data/f").ok());
    ASSERT_TRUE(disk_.SyncDir(kData).ok());
    ASSERT_TRUE(file->Write(0, "x").ok());
    EXPECT_EQ(file->Read(0, 1).value(), "x");
    EXPECT_EQ(below_.FilesBelow(kData).size(), 2u) << "open, and the lock";
  }
  EXPECT_EQ(below_.FilesBelow(kData).size(), 1u);
  const std::unique_ptr<SimDisk> left = CopyOf(below_);
  ASSERT_TRUE(ForgetfulTree::RemoveAttic(*left, kData).ok());
  EXPECT_TRUE(left->List(kData)->empty());
  ASSERT_TRUE(ForgetfulTree::RemoveAttic(below_, kData).ok());
  EXPECT_FALSE(below_.List(kData)->empty()) << "it is in use";
}

TEST_F(ForgetfulDiskTest, AFullDiskRefusesTheWriteAndNotTheSync) {
  below_.SetCapacity(below_.UsedBytes() + 10);
  const auto file = OpenFile(disk_, "/data/f");
  EXPECT_TRUE(file->Write(0, "12345678").ok());
  EXPECT_EQ(file->Write(8, "abcd").code(), absl::StatusCode::kResourceExhausted);
  EXPECT_TRUE(file->Sync().ok());
  EXPECT_TRUE(file->Write(4, "over").ok()) << "overwriting needs no space";
  EXPECT_EQ(Contents(disk_, "/data/f"), "1234over");
}

TEST_F(ForgetfulDiskTest, UnderADiskThatNeverSyncsAKillLosesAll) {
  NeverSyncingDisk never(disk_);
  ASSERT_TRUE(ReplaceFileDurably(never, "/data/f", "acknowledged").ok());
  EXPECT_EQ(Contents(never, "/data/f"), "acknowledged");
  EXPECT_EQ(AfterKill(), Files());
}

// Does the same to two disks, and expects the same of both.
class Twins {
 public:
  Twins(Disk& one, Disk& other, uint64_t seed) : one_(one), other_(other), random_(seed) {}

  void Step() {
    const std::string path = Path();
    switch (random_.Below(10)) {
      case 0:
        return Both([&](Disk& disk) { return disk.CreateDir(path); });
      case 1:
        return Both([&](Disk& disk) { return disk.Remove(path); });
      case 2:
        return Both([&](Disk& disk) { return disk.RemoveTree(path); });
      case 3: {
        const std::string to = JoinPath(ParentDir(path), Name());
        return Both([&](Disk& disk) { return disk.Rename(path, to); });
      }
      case 4: {
        const std::string to = Path();
        return Both([&](Disk& disk) { return disk.Link(path, to); });
      }
      case 5:
      case 6:
        return Both([&](Disk& disk) { return disk.SyncDir(ParentDir(path)); });
      default:
        return ChangeFile(path);
    }
  }

 private:
  static constexpr uint64_t kMaxBytes = 2000;

  template <typename Call>
  void Both(Call call) {
    EXPECT_EQ(call(one_).ok(), call(other_).ok());
  }
  std::string Name() { return std::string(1, static_cast<char>('a' + random_.Below(4))); }
  std::string Path() {
    std::string path = kData;
    for (uint64_t depth = 1 + random_.Below(3); depth > 0; --depth) path = JoinPath(path, Name());
    return path;
  }

  void ChangeFile(const std::string& path) {
    auto one = one_.Open(path, OpenMode::kCreateOrReuse);
    auto other = other_.Open(path, OpenMode::kCreateOrReuse);
    ASSERT_EQ(one.ok(), other.ok()) << one.status() << other.status();
    for (int i = 0; one.ok() && i < 4; ++i) {
      const uint64_t offset = random_.Below(kMaxBytes);
      const std::string bytes(1 + random_.Below(500), static_cast<char>('a' + random_.Below(26)));
      const uint64_t kind = random_.Below(5);
      for (File* file : {one->get(), other->get()}) {
        const absl::Status done = kind == 0   ? file->Sync()
                                  : kind == 1 ? file->Truncate(offset)
                                              : file->Write(offset, bytes);
        EXPECT_TRUE(done.ok()) << done;
      }
      const uint64_t from = random_.Below(kMaxBytes);
      EXPECT_EQ((*one)->Read(from, 700).value(), (*other)->Read(from, 700).value());
      EXPECT_EQ((*one)->Size().value(), (*other)->Size().value());
    }
  }

  Disk& one_;
  Disk& other_;
  Random random_;
};

TEST(ForgetfulDisk, AKillLeavesWhatAPowerCutLeavesOfTheSimulatedDisk) {
  for (uint64_t seed = 0; seed < 500; ++seed) {
    SCOPED_TRACE(seed);
    SimDisk below(1);
    SimDisk model(1);
    for (SimDisk* disk : {&below, &model}) {
      ASSERT_TRUE(disk->CreateDir(kData).ok());
      ASSERT_TRUE(disk->SyncDir("/").ok());
    }
    ForgetfulDisk disk(below, kData);
    Twins twins(disk, model, seed);
    for (int step = 0; step < 60; ++step) twins.Step();
    EXPECT_EQ(FilesIn(disk, kData), FilesIn(model, kData));
    const std::unique_ptr<SimDisk> expected =
        model.CloneAfterCrash(1, CrashModel::LoseAllUnsynced());
    const std::unique_ptr<SimDisk> left = CopyOf(below);
    ForgetfulDisk next(*left, kData);
    ASSERT_EQ(FilesIn(next, kData), FilesIn(*expected, kData));
  }
}

TEST(ForgetfulDisk, ThreadsMayShareIt) {
  PosixDisk real;
  const std::string dir = ::testing::TempDir() + "forgetful_threads";
  ASSERT_TRUE(real.RemoveTree(dir).ok());
  ASSERT_TRUE(real.CreateDir(dir).ok());
  ForgetfulDisk disk(real, dir);
  const auto shared = OpenFile(disk, dir + "/shared");
  const auto work = [&](int thread) {
    const std::string own = dir + "/" + std::to_string(thread);
    ASSERT_TRUE(disk.CreateDir(own).ok());
    const auto reader = disk.Open(dir + "/shared", OpenMode::kReadOnly);
    for (int i = 0; i < 50; ++i) {
      ASSERT_TRUE(ReplaceFileDurably(disk, own + "/f", std::to_string(i)).ok());
      ASSERT_TRUE(disk.SyncDir(dir).ok());
      ASSERT_TRUE((*reader)->Read(0, 100).ok());
      ASSERT_TRUE((*reader)->Sync().ok());
    }
  };
  std::vector<std::thread> threads;
  for (int i = 0; i < 4; ++i) threads.emplace_back(work, i);
  for (int i = 0; i < 200; ++i) ASSERT_TRUE(shared->Write(i, "x").ok());
  for (std::thread& thread : threads) thread.join();
  for (int i = 0; i < 4; ++i) {
    EXPECT_EQ(Contents(real, dir + "/" + std::to_string(i) + "/f"), "49");
  }
  ASSERT_TRUE(disk.RemoveTree(dir).ok());
}

}  // namespace
}  // namespace flotilla::storage
