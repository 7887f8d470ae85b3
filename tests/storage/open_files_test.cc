// More files than may be open: what is read, and how many descriptors that takes.
#include "storage/leveldb/open_files.h"

#include <stdlib.h>

#include <atomic>
#include <filesystem>
#include <iterator>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "base/posix/posix_background_pool.h"
#include "base/posix/posix_clock.h"
#include "base/posix/posix_disk.h"
#include "base/random.h"
#include "storage/leveldb/leveldb_engine_source.h"
#include "storage/leveldb/leveldb_recovery.h"
#include "tests/simulation/machine/sim_disk.h"
#include <gtest/gtest.h>

namespace flotilla::storage {
namespace {

std::string NameOf(size_t file) { return "f" + std::to_string(file); }

void CreateFiles(Disk& disk, const std::string& dir, size_t count) {
  for (size_t i = 0; i < count; ++i) {
    const auto file = disk.Open(JoinPath(dir, NameOf(i)), OpenMode::kCreate);
    ASSERT_TRUE((*file)->Write(0, NameOf(i)).ok());
  }
}

std::vector<std::unique_ptr<SometimesOpenFile>> OpenAll(OpenFiles& files, const std::string& dir,
                                                        size_t count) {
  std::vector<std::unique_ptr<SometimesOpenFile>> all;
  for (size_t i = 0; i < count; ++i) all.push_back(*files.Open(JoinPath(dir, NameOf(i))));
  return all;
}

// A directory of its own on the machine's disk.
class RealDir {
 public:
  RealDir() { EXPECT_NE(::mkdtemp(path_.data()), nullptr); }
  ~RealDir() { EXPECT_TRUE(disk_.RemoveTree(path_).ok()); }
  PosixDisk& disk() { return disk_; }
  const std::string& path() const { return path_; }

 private:
  std::string path_ = std::filesystem::temp_directory_path() / "open_files_XXXXXX";
  PosixDisk disk_;
};

size_t OpenDescriptors() {
  const std::filesystem::directory_iterator all("/proc/self/fd");
  return static_cast<size_t>(std::distance(begin(all), end(all)));
}

TEST(OpenFiles, ReadsAllAndKeepsFewOpen) {
  simulation::SimDisk disk(1);
  CreateFiles(disk, ".", 10);
  OpenFiles files(disk, 3);
  auto all = OpenAll(files, ".", 10);
  EXPECT_EQ(files.open(), 3u);
  for (int round = 0; round < 3; ++round) {
    for (size_t i = 0; i < all.size(); ++i) {
      EXPECT_EQ(all[i]->Read(0, 100).value(), NameOf(i));
      EXPECT_EQ(files.open(), 3u);
    }
  }
  all.clear();
  EXPECT_EQ(files.open(), 0u);
}

TEST(OpenFiles, TheOneThatWasReadStaysOpen) {
  simulation::SimDisk disk(1);
  CreateFiles(disk, ".", 10);
  OpenFiles files(disk, 3);
  const auto all = OpenAll(files, ".", 10);
  for (size_t i = 1; i < all.size(); ++i) {
    EXPECT_TRUE(all[0]->Read(0, 1).ok());
    EXPECT_TRUE(all[i]->Read(0, 1).ok());
    const uint64_t calls = disk.calls();
    EXPECT_TRUE(all[0]->Read(0, 1).ok());
    EXPECT_EQ(disk.calls(), calls + 1) << "it was opened again after file " << i;
  }
}

TEST(OpenFiles, AMissingFileIsNamedAtOnce) {
  simulation::SimDisk disk(1);
  OpenFiles files(disk, 3);
  EXPECT_TRUE(absl::IsNotFound(files.Open("missing").status()));
  EXPECT_EQ(files.open(), 0u);
}

TEST(OpenFiles, AFileIsCheckedAtEachOpening) {
  simulation::SimDisk disk(1);
  CreateFiles(disk, ".", 2);
  OpenFiles files(disk, 1);
  absl::Status verdict;
  const auto checked = *files.Open(NameOf(0), [&](const File&) { return verdict; });
  const auto other = *files.Open(NameOf(1));
  verdict = absl::DataLossError("another file");
  EXPECT_EQ(checked->Read(0, 100).status(), verdict);
  EXPECT_EQ(files.open(), 0u);
  verdict = absl::OkStatus();
  EXPECT_EQ(checked->Read(0, 100).value(), NameOf(0));
}

TEST(OpenFiles, ManyThreadsReadMoreThanMayBeOpen) {
  constexpr size_t kFiles = 40;
  constexpr size_t kThreads = 4;
  constexpr size_t kOpenMax = 6;
  RealDir dir;
  CreateFiles(dir.disk(), dir.path(), kFiles);
  OpenFiles files(dir.disk(), kOpenMax);
  const auto all = OpenAll(files, dir.path(), kFiles);
  std::atomic<size_t> wrong = 0;
  std::vector<std::thread> threads;
  for (size_t t = 0; t < kThreads; ++t) {
    threads.emplace_back([&, t] {
      Random random(t + 1);
      for (int i = 0; i < 3000; ++i) {
        const size_t file = random.Below(kFiles);
        if (all[file]->Read(0, 100).value_or("") != NameOf(file)) ++wrong;
        if (files.open() > kOpenMax + kThreads) ++wrong;
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(wrong, 0u);
}

// --- A node full of shards.

constexpr size_t kShards = 64;
constexpr size_t kTables = 246;  // as many as LevelDB keeps of one database
constexpr size_t kTableBytes = 1 << 20;
constexpr size_t kOpenTables = 500;

std::string KeyIn(size_t table) { return std::to_string(1000 + table); }

// What LevelDB does not make smaller.
std::string Noise(Random& random, size_t bytes) {
  std::string noise;
  while (noise.size() < bytes) {
    const uint64_t next = random.Next();
    noise.append(reinterpret_cast<const char*>(&next), sizeof(next));
  }
  return noise;
}

// A row that is looked for in each table, and what else a table is full of.
std::string FillShard(Engine& engine, const std::string& copy) {
  constexpr size_t kNoiseBytes = 4096;
  Random random(1);
  for (size_t table = 0; table < kTables; ++table) {
    WriteBatch batch;
    batch.Put(KeyIn(table), KeyIn(table));
    for (size_t row = 0; row < kTableBytes / kNoiseBytes; ++row) {
      batch.Put(KeyIn(table) + "+" + std::to_string(row), Noise(random, kNoiseBytes));
    }
    EXPECT_TRUE(engine.Write(batch, LogIndex(table + 1)).ok());
  }
  EXPECT_TRUE(engine.Flush().ok());
  while (engine.Durable().index < LogIndex(kTables)) std::this_thread::yield();
  return engine.Checkpoint(copy).value_or("");
}

TEST(OpenFiles, SixtyFourFullShardsAreReadWithinTheBudget) {
  RealDir dir;
  PosixClock clock;
  PosixBackgroundPool pool(2);
  LevelDBEngineSource source({.table_bytes = kTableBytes, .open_tables_max = kOpenTables},
                             dir.disk(), clock, pool,
                             [](const absl::Status& status) { ADD_FAILURE() << status; });
  const auto shard_path = [&](size_t shard) {
    return JoinPath(dir.path(), "shards/" + std::to_string(shard) + "/1");
  };
  ASSERT_TRUE(dir.disk().CreateDir(dir.path() + "/shards").ok());
  const size_t before = OpenDescriptors();
  std::vector<std::unique_ptr<Engine>> shards;
  shards.push_back(*source.Open(shard_path(0), "", /*create=*/true));
  for (size_t shard = 1; shard < kShards; ++shard) {
    ASSERT_TRUE(dir.disk().CreateDir(ParentDir(shard_path(shard))).ok());
    const std::string note = shard == 1 ? FillShard(*shards[0], shard_path(shard))
                                        : shards[0]->Checkpoint(shard_path(shard)).value();
    shards.push_back(*source.OpenCopy(shard_path(shard), note));
  }
  size_t most = 0;
  for (size_t table = 0; table < kTables; ++table) {
    for (const auto& shard : shards) EXPECT_EQ(shard->Get(KeyIn(table)).value(), KeyIn(table));
    most = std::max(most, OpenDescriptors());
  }
  EXPECT_LE(most, before + kOpenTables + 4) << "of " << kShards * kTables << " tables";
  EXPECT_GE(most, before + kOpenTables / 2) << "the budget is there to be used";
}

}  // namespace
}  // namespace flotilla::storage
