// What is read from a damaged database must be current, and what is not read must be named.
#include "storage/leveldb/leveldb_salvage.h"

#include <memory>
#include <string>
#include <vector>

#include "storage/leveldb/leveldb_recovery.h"
#include "tests/storage/engine_world.h"
#include <gtest/gtest.h>

namespace flotilla::storage {
namespace {

// Three tables of a few blocks each. The second and third replace and delete rows of the others.
class Salvage : public ::testing::Test {
 protected:
  Salvage() {
    const std::unique_ptr<Engine> engine = world_->Open().value();
    for (uint64_t flush = 1; flush <= 3; ++flush) {
      WriteBatch batch;
      for (uint64_t row = 100; row < 160; row += flush) {
        const std::string key = "k" + std::to_string(row);
        batch.Put(key, std::string(600, static_cast<char>('a' + flush)));
        if (row % (3 + flush) == 0) batch.Delete(key);
      }
      before_last_flush_ = current_;
      ApplyTo(current_, batch);
      EXPECT_TRUE(engine->Write(batch, LogIndex(flush)).ok());
      EXPECT_TRUE(engine->Flush().ok());
    }
    tables_ = Files(LevelDBFileName::Kind::kTable);
    EXPECT_EQ(tables_.size(), 3u);
  }

  std::vector<std::string> Files(LevelDBFileName::Kind kind) const {
    std::vector<std::string> paths = disk_.FilesBelow(world_->dir());
    std::erase_if(paths,
                  [kind](const auto& path) { return LevelDBFileName::Parse(path).kind != kind; });
    return paths;
  }
  absl::StatusOr<std::vector<PartialState>> States() {
    return SalvageLevelDB(disk_, world_->dir(), world_->last_report().note);
  }
  void Flip(const std::string& path, uint64_t offset) {
    ASSERT_TRUE(disk_.FlipBit(path, offset, 0).ok());
  }

  // Checks the state against `truth`, and returns the number of rows that it lacks.
  static size_t CountMissing(const PartialState& state, Rows truth) {
    const std::unique_ptr<RowIterator> rows = state.rows->NewIterator();
    for (rows->Seek(""); rows->Valid(); rows->Next()) {
      const auto row = truth.extract(std::string(rows->key()));
      EXPECT_TRUE(!row.empty() && row.mapped() == rows->value()) << rows->key() << " is outdated";
    }
    EXPECT_TRUE(rows->status().ok());
    for (const auto& [key, value] : truth) EXPECT_TRUE(state.unknown.Contains(key)) << key;
    return truth.size();
  }
  size_t CountMissing() { return CountMissing(States().value().front(), current_); }

  const std::unique_ptr<EngineWorld> world_ = EngineWorld::Make(EngineKind::kLevelDBInSimulator);
  simulation::SimDisk& disk_ = *world_->sim_disk();
  Rows current_;
  Rows before_last_flush_;
  std::vector<std::string> tables_;
};

TEST_F(Salvage, AFlippedBitCostsAtMostTheRangeOfOneBlock) {
  for (const std::string& table : tables_) {
    for (size_t offset = 0; offset < disk_.Peek(table).size(); offset += 499) {
      Flip(table, offset);
      EXPECT_LT(CountMissing(), current_.size() * 2 / 3) << table << " at " << offset;
      Flip(table, offset);
    }
  }
}

TEST_F(Salvage, ADamagedFilterIndexOrFooterCostsNothing) {
  const size_t size = disk_.Peek(tables_[1]).size();
  for (size_t offset = size - 200; offset < size; offset += 3) {
    Flip(tables_[1], offset);
    EXPECT_TRUE(States().value().front().unknown.empty()) << offset;
    EXPECT_EQ(CountMissing(), 0u) << offset;
    Flip(tables_[1], offset);
  }
}

TEST_F(Salvage, AMissingTableHidesTheOlderOnesButNotTheNewer) {
  ASSERT_TRUE(disk_.Remove(tables_[1]).ok());
  const PartialState state = States().value().front();
  EXPECT_GT(CountMissing(state, current_), 0u);
  EXPECT_EQ(state.rows->Get("k101").value(), std::nullopt);
  EXPECT_EQ(state.rows->Get("k103").value(), current_.at("k103"));
}

TEST_F(Salvage, AnotherTableUnderTheSameNameSuppliesNothing) {
  ASSERT_TRUE(ReplaceFileDurably(disk_, tables_[2], *ReadWholeFile(disk_, tables_[0])).ok());
  EXPECT_GT(CountMissing(), current_.size() * 9 / 10);
}

TEST_F(Salvage, TheRangesOfAdjacentBlocksDoNotOverlap) {
  KeyRanges previous;
  for (size_t offset = 100; offset < 25'000; offset += 1'000) {
    Flip(tables_[0], offset);
    const KeyRanges unknown = States().value().front().unknown;
    ASSERT_FALSE(unknown.empty());
    EXPECT_TRUE(unknown == previous || !previous.Overlaps(unknown.begin()->first, "l")) << offset;
    previous = unknown;
    Flip(tables_[0], offset);
  }
}

TEST_F(Salvage, TheStateBeforeADamagedFlushIsWhole) {
  Flip(tables_[2], 0);
  const std::vector<PartialState> states = States().value();
  ASSERT_EQ(states.size(), 2u);
  EXPECT_EQ(CountMissing(states[1], before_last_flush_), 0u);
}

TEST_F(Salvage, OnlyTheManifestIsIndispensable) {
  ASSERT_TRUE(disk_.Remove(JoinPath(world_->dir(), "CURRENT")).ok());
  EXPECT_EQ(CountMissing(), 0u);
  const std::string manifest = Files(LevelDBFileName::Kind::kManifest).at(0);
  Flip(manifest, disk_.Peek(manifest).size() - 1);
  EXPECT_EQ(States().status().code(), absl::StatusCode::kDataLoss);
}

TEST_F(Salvage, DamageThatAppearsLaterIsAnError) {
  const PartialState state = States().value().front();
  Flip(tables_[2], 100);
  EXPECT_FALSE(state.rows->Get("k103").ok());
}

}  // namespace
}  // namespace flotilla::storage
