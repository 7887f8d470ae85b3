#include "tests/simulation/machine/sim_leveldb.h"

#include <chrono>
#include <deque>
#include <mutex>
#include <utility>
#include <vector>

#include "base/background_pool.h"
#include "base/check.h"
#include "base/random.h"
#include "storage/leveldb/compaction_plan.h"
#include "storage/leveldb/leveldb_engine_source.h"
#include "storage/leveldb/leveldb_overrides.h"
#include "storage/leveldb/memory_only.h"
#include "tests/simulation/machine/sim_clock.h"
#include "tests/simulation/machine/sim_disk.h"
#include "tests/support/tiny_leveldb.h"

namespace flotilla::simulation {
namespace {

// What LevelDB needs of one process.
class LevelDBPorts : public BackgroundPool {
 public:
  LevelDBPorts(SimWorld& world, storage::MapEngineWorld process,
               const storage::LevelDBOptions* scaled)
      : process_(std::move(process)),
        scaled_(scaled),
        true_clock_(world),
        random_(world.Stream("leveldb process", world.events())) {
    Random sizes = world.Stream("leveldb");
    shape_ = {.memtable_bytes = sizes.Between(5'000, 20'000),
              .table_bytes = size_t{128} << sizes.Below(5),
              .block_bytes = sizes.Between(1, 256),
              .level1_bytes = size_t{512} << sizes.Below(5)};
    if (scaled != nullptr)
      shape_ = {.memtable_bytes = scaled->write_buffer_bytes, .table_bytes = scaled->table_bytes};
    if (all.empty()) {
      storage::SetLevelDBShape(shape_);
      if (scaled != nullptr) storage::least_level_sizes.level1_bytes = scaled->table_bytes * 5 / 2;
      storage::RestartSeekSampling();
    }
    all.push_back(this);
  }
  ~LevelDBPorts() override {
    std::erase(all, this);
    if (all.empty()) storage::SetLevelDBShape({});
  }

  Clock& clock() { return process_.clock != nullptr ? *process_.clock : true_clock_; }
  storage::LevelDBOptions DrawEngineOptions() {
    if (scaled_ != nullptr) return *scaled_;
    return {.write_buffer_bytes = shape_.memtable_bytes,
            .table_bytes = shape_.table_bytes,
            .compress = random_.Chance(1, 4),
            .open_tables_max = size_t{4} << random_.Below(10),
            .block_cache_bytes = size_t{4096} << random_.Below(10),
            .manifest_bytes_max = uint64_t{4096} << random_.Below(6),
            .reserved_disk_bytes = random_.Below(64 << 10),
            .compaction_room_bytes = random_.Below(64 << 10)};
  }

  void Run(Task job) override {
    jobs_.push_back(std::move(job));
    if (process_.executor == nullptr) return;
    const bool is_healed = process_.healed != nullptr && *process_.healed;
    const Duration delay = random_.Exponential(is_healed ? kShortestDelay : delay_mean_);
    process_.executor->PostAt(clock().Now() + delay, [this] { RunNext(); });
  }
  void Sleep(Duration) override {}
  void Settle() override {
    while (process_.executor == nullptr && !jobs_.empty()) RunNext();
  }

  static bool IsInUse() { return !all.empty(); }
  // LevelDB does not tell which process waits. The threads of the others may run at any time too.
  static void RunNextOfEach() {
    bool has_run = false;
    for (LevelDBPorts* const ports : all) has_run = ports->RunNext() || has_run;
    FLOTILLA_CHECK_MSG(has_run, "LevelDB waits for a job that nobody will run");
  }

 private:
  static constexpr Duration kShortestDelay = std::chrono::microseconds(200);
  static inline std::vector<LevelDBPorts*> all;

  bool RunNext() {
    if (jobs_.empty()) return false;
    Task job = std::move(jobs_.front());
    jobs_.pop_front();
    job();
    // A job's time is its delay. Otherwise the next work of any sequence would pay for its syncs.
    if (auto* const disk = dynamic_cast<SimDisk*>(&process_.disk)) disk->TakeLatency();
    return true;
  }

  const storage::MapEngineWorld process_;
  const storage::LevelDBOptions* const scaled_;
  SimClock true_clock_;
  Random random_;
  const Duration delay_mean_ = kShortestDelay * (1 << random_.Below(10));
  storage::LevelDBShape shape_;
  std::deque<Task> jobs_;
};

class SimLevelDB : public storage::LevelDBEngineSource {
 public:
  SimLevelDB(std::unique_ptr<LevelDBPorts> ports, const storage::MapEngineWorld& process)
      : LevelDBEngineSource(ports->DrawEngineOptions(), process.disk, ports->clock(), *ports,
                            process.on_fatal),
        ports_(std::move(ports)) {}

 private:
  const std::unique_ptr<LevelDBPorts> ports_;
};

}  // namespace

// The linker redirects std::condition_variable::wait here, which is how LevelDB waits for its job.
using ConditionWait = void(void* condition, std::unique_lock<std::mutex>& lock);
ConditionWait RunJobsOrWait asm("__wrap__ZNSt18condition_variable4waitERSt11unique_lockISt5mutexE");
ConditionWait WaitForThread asm("__real__ZNSt18condition_variable4waitERSt11unique_lockISt5mutexE");

void RunJobsOrWait(void* condition, std::unique_lock<std::mutex>& lock) {
  if (!LevelDBPorts::IsInUse()) return WaitForThread(condition, lock);
  FLOTILLA_CHECK_MSG(!storage::MemoryOnly::active(), "LevelDB blocks the node's thread");
  lock.unlock();
  LevelDBPorts::RunNextOfEach();
  lock.lock();
}

std::unique_ptr<storage::EngineSource> NewSimLevelDB(SimWorld& world,
                                                     const storage::MapEngineWorld& process,
                                                     const storage::LevelDBOptions* scaled) {
  return std::make_unique<SimLevelDB>(std::make_unique<LevelDBPorts>(world, process, scaled),
                                      process);
}

}  // namespace flotilla::simulation
