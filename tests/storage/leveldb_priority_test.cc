// Flushes and writes do not wait for the compactions of other databases, or for their pauses.
#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/posix/posix_background_pool.h"
#include "base/posix/posix_clock.h"
#include "storage/leveldb/leveldb_engine_source.h"
#include "storage/leveldb/leveldb_env.h"
#include "tests/storage/engine_world.h"
#include "tests/storage/shorthand.h"
#include <gtest/gtest.h>

namespace flotilla::storage {
namespace {

// Its thread for compactions is occupied, as by the compaction of another database, until Release.
class BusyPool : public PosixBackgroundPool {
 public:
  BusyPool() : PosixBackgroundPool(Threads{.normal = 1, .high = 1}) {
    PosixBackgroundPool::RunWith(Priority::kNormal,
                                 [released = release_.get_future()] { released.wait(); });
  }
  void RunWith(Priority priority, Task job) override {
    PosixBackgroundPool::RunWith(priority, std::move(job));
    ++jobs;
  }
  void Release() { release_.set_value(); }

  std::atomic<int> jobs = 0;

 private:
  std::promise<void> release_;
};

class LevelDBEngineInABusyPool : public ::testing::Test {
 protected:
  static bool Await(const std::function<bool()>& condition) {
    const auto limit = std::chrono::steady_clock::now() + std::chrono::seconds(30);
    while (!condition() && std::chrono::steady_clock::now() < limit) std::this_thread::yield();
    return condition();
  }
  void WriteAndFlush(uint64_t index) {
    EXPECT_EQ(engine_->Write(Put("k", std::to_string(index)), LogIndex(index)), absl::OkStatus());
    EXPECT_EQ(engine_->Flush(), absl::OkStatus());
  }
  bool AwaitDurable(uint64_t index) {
    return Await([&] { return engine_->Durable().index == LogIndex(index); });
  }
  void FlushWhileReclaiming(const std::function<void()>& before_release) {
    WriteAndFlush(1);
    EXPECT_TRUE(AwaitDurable(1));
    const int jobs = pool_.jobs;
    std::thread reclaimer([this] { engine_->ReclaimSpace("a"); });
    EXPECT_TRUE(Await([&] { return pool_.jobs > jobs; }));
    WriteAndFlush(2);
    EXPECT_EQ(engine_->Durable().index, LogIndex(1));
    before_release();
    pool_.Release();
    reclaimer.join();
  }

  const std::unique_ptr<EngineWorld> world_ = EngineWorld::Make(EngineKind::kLevelDBOnPosix);
  BusyPool pool_;
  PosixClock clock_;
  LevelDBEngineSource source_{SmallLevelDBOptions(), world_->disk(), clock_, pool_,
                              [](const absl::Status& status) { ADD_FAILURE() << status; }};
  std::unique_ptr<Engine> engine_ = *source_.Open(world_->dir(), "", /*create=*/true);
};

TEST_F(LevelDBEngineInABusyPool, FlushesAndClosesAlsoWhileItsOwnCompactionIsQueued) {
  // From the fourth table in level 0 on, LevelDB has a compaction in the pool.
  for (uint64_t index = 1; engine_->Stats().level0_files < 6; ++index) {
    WriteAndFlush(index);
    if (!AwaitDurable(index) || index == 12) break;
  }
  EXPECT_GE(engine_->Stats().level0_files, 6);
  engine_.reset();
  pool_.Release();
}

TEST_F(LevelDBEngineInABusyPool, AFlushDoesNotMakeWritesWaitForTheReclaimingOfSpace) {
  FlushWhileReclaiming([] {});
  EXPECT_TRUE(AwaitDurable(2));
}

TEST_F(LevelDBEngineInABusyPool, ADeferredFlushThatCannotBeginIsRepeatedByTheNextWrite) {
  // A flush begins with a new log file, whose name these directories take.
  std::vector<std::string> obstacles;
  FlushWhileReclaiming([&] {
    for (uint64_t number = 1; number < 20; ++number) {
      const std::string path = JoinPath(world_->dir(), LevelDBLogName(number));
      if (!*world_->disk().Exists(path) && world_->disk().CreateDir(path).ok())
        obstacles.push_back(path);
    }
  });
  for (const std::string& path : obstacles) EXPECT_TRUE(world_->disk().RemoveTree(path).ok());
  EXPECT_EQ(engine_->Durable().index, LogIndex(1));
  EXPECT_FALSE(engine_->WriteToMemory(Put("k", "3"), LogIndex(3)));
  EXPECT_EQ(engine_->Write(Put("k", "3"), LogIndex(3)), absl::OkStatus());
  EXPECT_TRUE(AwaitDurable(2));
}

// The fixture is the pool and the clock of an environment whose jobs each write one table.
class CompactionPauseTest : public ::testing::Test, DeferredBackgroundPool, Clock {
 protected:
  void ScheduleTable(int milliseconds) {
    table_time_ = std::chrono::milliseconds(milliseconds);
    env_.Schedule([](void* test) { static_cast<CompactionPauseTest*>(test)->WriteTable(); }, this);
  }
  int64_t MillisecondsPaused() {
    const MonoTime written = now_ + table_time_;
    Settle();
    return (now_ - written) / std::chrono::milliseconds(1);
  }
  void WriteTable() {
    leveldb::WritableFile* file = nullptr;
    ASSERT_TRUE(env_.NewWritableFile(JoinPath(world_->dir(), "000007.ldb"), &file).ok());
    now_ += table_time_;
    EXPECT_TRUE(std::unique_ptr<leveldb::WritableFile>(file)->Sync().ok());
  }
  void SetUp() override { ASSERT_TRUE(world_->disk().CreateDir(world_->dir()).ok()); }
  MonoTime Now() const override { return now_; }
  WallTime WallNow() const override { return {}; }
  void Sleep(Duration duration) override {
    now_ += duration;
    during_pause_();
  }

  MonoTime now_;
  Duration table_time_{};
  std::function<void()> during_pause_ = [] {};
  const std::unique_ptr<EngineWorld> world_ = EngineWorld::Make(EngineKind::kLevelDBOnPosix);
  OpenFiles files_{world_->disk(), 4};
  const std::function<void(const absl::Status&)> on_fatal_ = [](const absl::Status&) { FAIL(); };
  CompactionRoom room_{0, *this};
  LevelDBEnv env_{{world_->disk(), *this, *this, files_, on_fatal_, room_},
                  world_->dir(),
                  LevelDBEnv::Mode::kReadWrite,
                  {},
                  nullptr};
};

TEST_F(CompactionPauseTest, LastsAsLongAsTheTableTookUpToALimit) {
  ScheduleTable(40);
  EXPECT_EQ(MillisecondsPaused(), 40);
  ScheduleTable(60'000);
  EXPECT_EQ(MillisecondsPaused(), 200);
}

TEST_F(CompactionPauseTest, EndsWhenTheJobBecomesUrgent) {
  during_pause_ = [this] { env_.Closing(); };
  ScheduleTable(40);
  EXPECT_EQ(MillisecondsPaused(), 5);
}

TEST_F(CompactionPauseTest, NeverOccupiesAThreadForUrgentJobs) {
  std::optional<LevelDBEnv::CompactionNeed> need(env_);
  ScheduleTable(40);
  need.reset();
  EXPECT_EQ(MillisecondsPaused(), 0);
}

}  // namespace
}  // namespace flotilla::storage
