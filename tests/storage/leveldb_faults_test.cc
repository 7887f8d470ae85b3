// Real LevelDB against a model, with two descriptors, on a disk that loses files, fails calls,
// fills up and loses power. Every answer is right or an error, and only damaged files lose data.
#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/background_pool.h"
#include "base/random.h"
#include "base/status_macros.h"
#include "storage/leveldb/leveldb_engine_source.h"
#include "storage/leveldb/leveldb_table_check.h"
#include "tests/simulation/machine/sim_clock.h"
#include "tests/simulation/machine/sim_disk.h"
#include "tests/simulation/machine/sim_world.h"
#include "tests/storage/engine_world.h"
#include <gtest/gtest.h>

namespace flotilla::storage {
namespace {

// Also fails the calls that SimDisk always carries out.
class RefusingDisk : public simulation::SimDisk {
 public:
  explicit RefusingDisk(uint64_t seed) : SimDisk(seed), draws_(seed) {}
  void SetRefusals(uint64_t per_million) { per_million_ = per_million; }

  absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override {
    FLOTILLA_RETURN_IF_ERROR(Draw());
    return SimDisk::Open(path, mode);
  }
  absl::StatusOr<bool> Exists(const std::string& path) override {
    FLOTILLA_RETURN_IF_ERROR(Draw());
    return SimDisk::Exists(path);
  }
  absl::StatusOr<std::vector<std::string>> List(const std::string& dir) override {
    FLOTILLA_RETURN_IF_ERROR(Draw());
    return SimDisk::List(dir);
  }
  absl::Status Remove(const std::string& path) override {
    FLOTILLA_RETURN_IF_ERROR(Draw());
    return SimDisk::Remove(path);
  }
  absl::Status Rename(const std::string& from, const std::string& to) override {
    FLOTILLA_RETURN_IF_ERROR(Draw());
    return SimDisk::Rename(from, to);
  }
  absl::Status Link(const std::string& from, const std::string& to) override {
    FLOTILLA_RETURN_IF_ERROR(Draw());
    return SimDisk::Link(from, to);
  }
  absl::StatusOr<uint64_t> FreeBytes(const std::string& dir) override {
    FLOTILLA_RETURN_IF_ERROR(Draw());
    return SimDisk::FreeBytes(dir);
  }

 private:
  absl::Status Draw() {
    if (!draws_.Chance(per_million_, 1'000'000)) return absl::OkStatus();
    return draws_.Pick<absl::Status>({absl::ResourceExhaustedError("too many open files"),
                                      absl::DataLossError("input/output error"),
                                      absl::PermissionDeniedError("permission denied")});
  }

  Random draws_;
  uint64_t per_million_ = 0;
};

// How often each outcome was seen, in all runs.
using Outcomes = std::map<std::string, int>;

// The owner of an engine: it opens a failed one again, and replaces a damaged one.
class FaultyRun {
 public:
  FaultyRun(uint64_t seed, Outcomes& outcomes)
      : random_(seed), outcomes_(outcomes), may_damage_(seed % 3 != 0), disk_(seed) {
    options_.open_tables_max = 2;
    options_.block_cache_bytes = random_.Chance(1, 2) ? 0 : 16 << 10;
    options_.manifest_bytes_max = random_.Chance(1, 2) ? 1000 : 1 << 20;
    StartProcess();
  }

  void Run(int steps) {
    Reopen();
    for (int i = 0; i < steps && !::testing::Test::HasFailure(); ++i) {
      if (random_.Chance(1, 12)) Inject();
      Step();
      if (disk_.dead() || is_fatal_) CutPower();
      if (engine_ == nullptr) Reopen();
    }
    Heal();
    CutPower();
    Reopen();
    if (engine_ != nullptr) Scan(*engine_, states_.back(), "", /*forward=*/true, SIZE_MAX);
  }

 private:
  static constexpr char kState[] = "state";
  static constexpr char kCopy[] = "copy";

  void Step() {
    const uint64_t kind = random_.Below(20);
    if (kind < 6) return Write();
    if (kind < 10) return AfterChange(engine_->Flush());
    if (kind < 15) return Read(*engine_, states_.back());
    if (kind < 16) return ReadFromMemory();
    if (kind < 17) return Copy();
    if (view_ != nullptr) Read(*view_, view_rows_);
    if (kind < 19) return;
    view_ = nullptr;
    if (auto view = engine_->OpenView(); view.ok() && random_.Chance(1, 2))
      view_ = *std::move(view);
    view_rows_ = states_.back();
  }

  // --- Faults.

  void Inject() {
    const uint64_t kind = random_.Below(10);
    if (kind < 3) return Heal();
    if (kind < 6) return Damage();
    is_faulty_ = true;
    if (kind == 6) disk_.SetRefusals(50'000);
    if (kind == 7) disk_.SetErrors(20'000, 30'000, 5'000);
    if (kind == 8) disk_.SetCapacity(disk_.UsedBytes() + random_.Below(120'000));
    if (kind == 9) disk_.DieAtCall(random_.Between(1, 100));
  }

  void Heal() {
    disk_.SetRefusals(0);
    disk_.SetOptions({});
    disk_.DieAtCall(0);
  }

  // As a clean-up job, a repair of the file system or a careless copy would.
  void Damage() {
    const std::vector<std::string> files = disk_.FilesBelow(kState);
    if (!may_damage_ || files.empty() || disk_.dead()) return;
    Heal();
    is_damaged_ = true;
    const std::string path = random_.Pick(files);
    const uint64_t size = disk_.Peek(path).size();
    const std::string other = random_.Pick(files);
    const uint64_t kind = size == 0 ? 0 : random_.Below(4);
    if (kind == 1) {
      const auto file = disk_.Open(path, OpenMode::kReadWrite).value();
      ASSERT_TRUE(file->Truncate(random_.Below(size)).ok());
    } else if (kind == 2) {
      ASSERT_TRUE(disk_.FlipBit(path, random_.Below(size), 0).ok());
    } else if (kind == 3 && IsLevelDBTable(path)) {
      ASSERT_TRUE(ReplaceFileDurably(disk_, path, std::string(disk_.Peek(other))).ok());
    } else {
      ASSERT_TRUE(disk_.Remove(path).ok());
    }
  }

  void CutPower() {
    ++outcomes_["power cut"];
    Close();
    disk_.Crash({.keep_old = 1, .keep_new = 1});
    is_fatal_ = false;
    StartProcess();
  }

  // --- The owner.

  void StartProcess() {
    source_.emplace(options_, disk_, clock_, pool_,
                    [this](const absl::Status&) { is_fatal_ = true; });
  }

  void Close() {
    view_ = nullptr;
    engine_ = nullptr;
  }

  absl::Status Open() {
    FLOTILLA_ASSIGN_OR_RETURN(engine_, source_->Open(kState, durable_.note, /*create=*/true));
    EXPECT_GE(engine_->Durable().index, durable_.index) << "a durable batch is gone";
    durable_ = engine_->Durable();
    engine_->SetDurableListener([this](DurablePoint point) { durable_ = std::move(point); });
    EXPECT_LT(durable_.index.value(), states_.size());
    states_.resize(durable_.index.value() + 1);
    return absl::OkStatus();
  }

  void Reopen() {
    if (is_faulty_ && Open().ok()) return;
    Heal();
    if (disk_.dead() || is_fatal_) CutPower();
    is_faulty_ = false;
    const absl::Status opened = Open();
    if (opened.ok()) return;
    ASSERT_TRUE(is_damaged_ && absl::IsDataLoss(opened)) << opened;
    ++outcomes_["replaced"];
    ASSERT_TRUE(disk_.RemoveTree(kState).ok());
    is_damaged_ = false;
    durable_ = {};
    ASSERT_EQ(Open(), absl::OkStatus());
  }

  std::string Key() { return "k" + std::to_string(10 + random_.Below(60)); }

  void Write() {
    WriteBatch batch;
    for (uint64_t n = random_.Between(1, 8); n > 0; --n) {
      if (random_.Chance(1, 5)) {
        batch.Delete(Key());
      } else {
        batch.Put(Key(), std::to_string(random_.Next()) + std::string(random_.Below(4000), 'v'));
      }
    }
    const LogIndex index(states_.size());
    engine_->Stats();  // as the applier does, or LevelDB would keep nothing to memory
    const absl::Status written =
        engine_->WriteToMemory(batch, index) ? absl::OkStatus() : engine_->Write(batch, index);
    if (written.ok()) {
      states_.push_back(states_.back());
      ApplyTo(states_.back(), batch);
    }
    AfterChange(written);
  }

  void AfterChange(const absl::Status& status) {
    if (!Succeeded("write", status) && !absl::IsResourceExhausted(status)) Close();
  }

  // As for a snapshot or a backup, or for the child of a split.
  void Copy() {
    if (!disk_.RemoveTree(kCopy).ok()) return;
    const absl::StatusOr<std::string> note = engine_->Checkpoint(kCopy);
    if (!Succeeded("copy", note.status())) return;
    const auto copy = random_.Chance(1, 2) ? source_->OpenCopy(kCopy, *note)
                                           : source_->Open(kCopy, *note, /*create=*/false);
    if (!Succeeded("copy", copy.status())) return;
    const LogIndex index = (*copy)->Durable().index;
    ASSERT_GE(index, durable_.index);
    ASSERT_LT(index.value(), states_.size());
    Read(**copy, states_[index.value()]);
  }

  // --- Checks.

  // An error needs a cause, and damage must be called so, or nobody repairs it.
  bool Succeeded(const std::string& what, const absl::Status& status) {
    ++outcomes_[what + (status.ok() ? "" : absl::IsDataLoss(status) ? " lost" : " failed")];
    EXPECT_FALSE(absl::IsNotFound(status)) << what << ": " << status;
    EXPECT_TRUE(status.ok() || is_faulty_ || (is_damaged_ && absl::IsDataLoss(status)))
        << what << ": " << status;
    return status.ok();
  }

  void Read(const StateReader& state, const Rows& truth) {
    const std::string start = Key();
    const bool forward = random_.Chance(1, 2);
    Scan(state, truth, start, forward, random_.Between(1, 20));
    for (int i = 0; i < 4; ++i) {
      const std::string key = Key();
      const auto row = state.Get(key);
      if (Succeeded("get", row.status())) ExpectRow(truth, key, *row);
    }
  }

  void ReadFromMemory() {
    const std::string key = Key();
    if (const auto row = engine_->GetFromMemory(key); row.ok())
      ExpectRow(states_.back(), key, *row);
  }

  static void ExpectRow(const Rows& truth, const std::string& key,
                        const std::optional<std::string>& row) {
    const auto expected = truth.find(key);
    ASSERT_EQ(row.has_value(), expected != truth.end()) << key;
    EXPECT_TRUE(!row.has_value() || *row == expected->second) << key;
  }

  void Scan(const StateReader& state, const Rows& truth, const std::string& start, bool forward,
            size_t most) {
    const std::unique_ptr<RowIterator> rows = state.NewIterator();
    const auto compare = [&](auto expected, const auto& end, auto move) {
      for (; rows->Valid() && most > 0; move(), ++expected, --most) {
        ASSERT_TRUE(expected != end) << rows->key() << " is too many";
        ASSERT_EQ(rows->key(), expected->first);
        ASSERT_TRUE(rows->value() == expected->second) << rows->key();
      }
      if (Succeeded("scan", rows->status()) && most > 0) {
        EXPECT_TRUE(expected == end) << expected->first << " is missing";
      }
    };
    if (forward) {
      rows->Seek(start);
      compare(truth.lower_bound(start), truth.end(), [&] { rows->Next(); });
    } else {
      rows->SeekForPrev(start);
      compare(std::make_reverse_iterator(truth.upper_bound(start)), truth.rend(),
              [&] { rows->Prev(); });
    }
  }

  Random random_;
  Outcomes& outcomes_;
  const bool may_damage_;
  // Since the engine was opened on a healed disk, and since its directory was new.
  bool is_faulty_ = false;
  bool is_damaged_ = false;
  bool is_fatal_ = false;
  std::vector<Rows> states_{Rows{}};  // by applied index
  DurablePoint durable_;
  Rows view_rows_;

  simulation::SimWorld sim_{1};
  simulation::SimClock clock_{sim_};
  RefusingDisk disk_;
  DeferredBackgroundPool pool_;
  LevelDBOptions options_ = SmallLevelDBOptions();
  std::optional<LevelDBEngineSource> source_;
  std::unique_ptr<Engine> engine_;
  std::unique_ptr<StateReader> view_;
};

TEST(LevelDBFaults, EveryAnswerIsRightOrAnError) {
  // With --gtest_shuffle --gtest_repeat=N, each repetition has other seeds.
  const uint64_t round =
      GTEST_FLAG_GET(shuffle) ? ::testing::UnitTest::GetInstance()->random_seed() : 0;
  constexpr uint64_t kSeeds = 100;
  Outcomes outcomes;
  for (uint64_t seed = round * kSeeds; seed < (round + 1) * kSeeds && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    FaultyRun(seed, outcomes).Run(250);
  }
  for (const std::string what : {"get", "scan", "write", "copy"}) {
    for (const char* outcome : {"", " lost", " failed"}) {
      EXPECT_GT(outcomes[what + outcome], 10) << what << outcome;
    }
  }
  EXPECT_GT(outcomes["replaced"], 10);
  EXPECT_GT(outcomes["power cut"], 150);
}

}  // namespace
}  // namespace flotilla::storage
