// What becomes of a replica when a backup meets damage in its log.
#include <cstdint>
#include <optional>
#include <string>

#include "node/api/backup.h"
#include "tests/node/node_rig.h"
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

class BackupOfDamagedLog : public ::testing::Test {
 protected:
  // Damages an entry that the leader has applied.
  void Start(uint32_t nodes) {
    rig_.emplace(31, nodes, nodes);
    rig_->StartAll();
    ASSERT_TRUE(rig_->AwaitLeader());
    leader_ = rig_->LeaderOf();
    ASSERT_TRUE(rig_->Put(leader_, "damaged", value_).error.ok());
    ASSERT_TRUE(rig_->Put(leader_, "later", std::string(10'000, 'l')).error.ok());
    simulation::SimDisk& disk = rig_->machine(leader_).disk();
    for (const std::string& path : disk.FilesBelow("/data/log")) {
      const size_t offset = disk.Peek(path).find(value_.substr(0, 100));
      if (offset == std::string::npos) continue;
      ASSERT_TRUE(disk.FlipBit(path, offset, 0).ok());
      return;
    }
    FAIL() << "the entry is in no segment";
  }
  BackupSource& Source() { return *rig_->node(leader_)->BackupSourceOf(ShardId(1)).value(); }
  absl::Status ReadLogAfter(LogIndex after) {
    std::optional<absl::Status> status;
    Source().ReadLog(1, after, [&](const absl::StatusOr<BackupSource::Entries>& read) {
      status = read.status();
    });
    EXPECT_TRUE(rig_->RunUntil([&] { return status.has_value(); }));
    return status.value_or(absl::UnknownError("no answer"));
  }

  const std::string value_ = std::string(1000, 'd');
  std::optional<NodeRig> rig_;
  uint64_t leader_ = 0;
};

TEST_F(BackupOfDamagedLog, TheOnlyReplicaServesOnAndOffersACheckpoint) {
  ASSERT_NO_FATAL_FAILURE(Start(1));
  const LogIndex applied = rig_->node(leader_)->Status().replicas.at(0).raft.applied;
  ASSERT_EQ(ReadLogAfter(LogIndex(1)).code(), absl::StatusCode::kOutOfRange);
  EXPECT_EQ(rig_->Get(leader_, "damaged"), value_);

  std::optional<BackupSource::Copy> copy;
  ASSERT_TRUE(rig_->RunUntil([&] {
    copy = Source().MakeCopy(1, 1).value();
    return copy.has_value();
  }));
  EXPECT_TRUE(rig_->Put(leader_, "after", "v").error.ok());
  EXPECT_EQ(ReadLogAfter(applied), absl::OkStatus());
  EXPECT_FALSE(rig_->node(leader_)->Status().replicas.at(0).failed);
}

TEST_F(BackupOfDamagedLog, AReplicaWithPeersServesOnAsWell) {
  ASSERT_NO_FATAL_FAILURE(Start(3));
  EXPECT_EQ(ReadLogAfter(LogIndex(1)).code(), absl::StatusCode::kOutOfRange);
  EXPECT_FALSE(rig_->node(leader_)->Status().replicas.at(0).failed);
}

}  // namespace
}  // namespace flotilla::node
