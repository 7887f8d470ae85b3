// Files that other programs remove, cut or replace while the engine is open.
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "storage/leveldb/leveldb_recovery.h"
#include "tests/storage/engine_world.h"
#include "tests/storage/shorthand.h"
#include <gtest/gtest.h>

namespace flotilla::storage {
namespace {

// Five tables of the same layout, with three descriptors. The oldest, which holds k1, has lost its
// descriptor, and LevelDB still has its index in memory.
class ClosedTable : public ::testing::Test {
 protected:
  ClosedTable() {
    for (uint64_t index = 1; index <= 5; ++index) WriteAndFlush(index);
    tables_ = Files(LevelDBFileName::Kind::kTable);
    EXPECT_EQ(tables_.size(), 5u);
  }
  void WriteAndFlush(uint64_t index) {
    ASSERT_TRUE(engine_->Write(Put("k" + std::to_string(index), "v"), LogIndex(index)).ok());
    ASSERT_TRUE(engine_->Flush().ok());
    ASSERT_EQ(world_->last_report().index, LogIndex(index));
  }
  std::vector<std::string> Files(LevelDBFileName::Kind kind) const {
    std::vector<std::string> paths = disk_.FilesBelow(world_->dir());
    std::erase_if(paths,
                  [kind](const auto& path) { return LevelDBFileName::Parse(path).kind != kind; });
    return paths;
  }
  void ExpectDataLoss() {
    EXPECT_EQ(engine_->Get("k1").status().code(), absl::StatusCode::kDataLoss);
    EXPECT_FALSE(engine_->GetFromMemory("k1").ok());
    {
      const auto rows = engine_->NewIterator();
      rows->Seek("");
      EXPECT_FALSE(rows->Valid());
      EXPECT_EQ(rows->status().code(), absl::StatusCode::kDataLoss);
    }
    // As for a snapshot or a backup.
    const auto note = engine_->Checkpoint("shards/1/copy");
    const absl::Status copied =
        note.ok() ? world_->source().OpenReadOnly("shards/1/copy", *note).status() : note.status();
    EXPECT_EQ(copied.code(), absl::StatusCode::kDataLoss);
    engine_.reset();
    EXPECT_EQ(world_->Open(/*create=*/false).status().code(), absl::StatusCode::kDataLoss);
  }

  const std::unique_ptr<EngineWorld> world_ = EngineWorld::Make(EngineKind::kLevelDBInSimulator);
  simulation::SimDisk& disk_ = *world_->sim_disk();
  std::unique_ptr<Engine> engine_ = world_->Open().value();
  std::vector<std::string> tables_;
};

TEST_F(ClosedTable, ThatIsGoneIsDataLoss) {
  ASSERT_TRUE(disk_.Remove(tables_[0]).ok());
  ExpectDataLoss();
}

TEST_F(ClosedTable, ThatIsCutIsDataLoss) {
  const auto table = disk_.Open(tables_[0], OpenMode::kReadWrite).value();
  ASSERT_TRUE(table->Truncate(table->Size().value() - 1).ok());
  ExpectDataLoss();
}

TEST_F(ClosedTable, ThatIsReplacedByAnotherOfItsSizeIsDataLoss) {
  ASSERT_EQ(disk_.Peek(tables_[0]).size(), disk_.Peek(tables_[1]).size());
  ASSERT_TRUE(ReplaceFileDurably(disk_, tables_[0], *ReadWholeFile(disk_, tables_[1])).ok());
  ExpectDataLoss();
}

TEST_F(ClosedTable, ThatIsGoneFailsTheCompactionWithDataLoss) {
  ASSERT_TRUE(disk_.Remove(tables_[1]).ok());
  WriteAndFlush(6);
  EXPECT_EQ(engine_->Write(Put("k", "v"), LogIndex(7)).code(), absl::StatusCode::kDataLoss);
}

using LostFile = ClosedTable;

TEST_F(LostFile, ACheckpointWithoutTheManifestIsDataLoss) {
  ASSERT_TRUE(disk_.Remove(Files(LevelDBFileName::Kind::kManifest).back()).ok());
  EXPECT_EQ(engine_->Checkpoint("shards/1/copy").status().code(), absl::StatusCode::kDataLoss);
}

TEST_F(LostFile, AFlushIsReportedThoughTheEmptyLogWasRemoved) {
  ASSERT_TRUE(disk_.Remove(Files(LevelDBFileName::Kind::kLog).front()).ok());
  WriteAndFlush(6);
}

}  // namespace
}  // namespace flotilla::storage
