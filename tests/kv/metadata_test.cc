// The metadata shard, changed by transactions of its shard and read back from its rows.
#include "kv/metadata/metadata.h"

#include <optional>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/kv/shard_fixture.h"
#include "tests/sharding/shard_history.h"
#include "tests/support/golden_file.h"

namespace flotilla::kv {
namespace {

using sharding::NodeDuty;
using sharding::NodeRecord;
using ::testing::HasSubstr;

NodeRecord NodeOf(uint64_t id) {
  return {.node = NodeId(id),
          .incarnation = Incarnation(1000 + id),
          .peer_address = "n" + std::to_string(id) + ":6171",
          .client_address = "n" + std::to_string(id) + ":6170",
          .zone = "east"};
}

constexpr Duration kHour = std::chrono::hours(1);

OperationRecord MoveOf(uint64_t shard) {
  OperationRecord record;
  record.step = sharding::MoveReplica{.shard = ShardId(shard), .from = NodeId(1), .to = NodeId(4)};
  record.cause = "drain";
  record.shard_version = 1;
  record.configuration = LogIndex(17);
  record.voters = 3;
  return record;
}

OperationRecord SplitOf(uint64_t shard) {
  OperationRecord record = MoveOf(shard);
  record.step = sharding::SplitShard{.shard = ShardId(shard), .at = {100}};
  return record;
}

OperationNews EndOf(uint64_t operation, OperationState state = OperationState::kSucceeded) {
  OperationNews news;
  news.ended.push_back({.id = OperationId(operation), .state = state, .reason = ""});
  return news;
}

// The metadata shard, and who leads it.
class MetadataTest : public testing::Test {
 protected:
  std::vector<Row> Rows() {
    std::vector<Row> rows;
    for (auto& row : shard_.Read({.operation = ScanPage{}}).rows) rows.push_back(*std::move(row));
    return rows;
  }
  Metadata Loaded() {
    auto loaded = Metadata::Load(Rows());
    EXPECT_TRUE(loaded.ok()) << loaded.status();
    return loaded.value_or(Metadata());
  }
  // Whether the transaction found the metadata shard as it was.
  bool Commit(const Metadata& of, const MetadataChange& change) {
    const Command command = of.CommandFor(change);
    EXPECT_TRUE(Validate(command, shard_.applied().limits).ok());
    return shard_.Do(command.operation).conditions_held;
  }
  void Change(const absl::StatusOr<MetadataChange>& change) {
    ASSERT_TRUE(change.ok()) << change.status();
    ASSERT_TRUE(Commit(metadata_, *change));
    ASSERT_TRUE(metadata_.Apply(*change).ok());
    ASSERT_EQ(Loaded(), metadata_);
  }

  OperationState StateOf(uint64_t operation) const {
    return metadata_.operations().at(OperationId(operation)).state;
  }

  TestShard shard_;
  Metadata metadata_;
};

TEST_F(MetadataTest, IsWhatItsRowsSay) {
  EXPECT_EQ(Loaded(), Metadata());
  Change(metadata_.Register(NodeOf(1)));
  Change(metadata_.Register(NodeOf(2)));
  Change(metadata_.Claim(sharding::BootstrapReport(16)));
  EXPECT_EQ(metadata_.nodes().size(), 2u);
  EXPECT_TRUE(metadata_.shards().IsBootstrapped());
  EXPECT_EQ(metadata_.shards().shards().size(), 16u);
}

TEST_F(MetadataTest, FollowsShardsThroughSplitsAndChanges) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    shard_ = TestShard();
    metadata_ = Metadata();
    sharding::ShardHistory history(Random(seed), 4);
    for (int i = 0; i < 60; ++i) history.Step();
    for (const sharding::Report& report : history.reports()) {
      const auto change = metadata_.Claim(report);
      ASSERT_TRUE(change.ok()) << change.status();
      if (!change->empty()) Change(change);
    }
    EXPECT_EQ(metadata_.shards().shards().size(), history.now().size());
  }
}

TEST_F(MetadataTest, WhatSaysNothingNewChangesNothing) {
  Change(metadata_.Register(NodeOf(1)));
  Change(metadata_.Claim(sharding::BootstrapReport(2)));
  EXPECT_TRUE(metadata_.Register(NodeOf(1))->empty());
  EXPECT_TRUE(metadata_.Claim(sharding::BootstrapReport(2))->empty());
}

TEST_F(MetadataTest, ANodeMayMoveButNotChangeItsDiskOrItsDuty) {
  Change(metadata_.Register(NodeOf(1)));
  NodeRecord drained = NodeOf(1);
  drained.duty = NodeDuty::kDrain;
  Change(MetadataChange{.nodes = {drained}, .forgotten = {}, .shards = {}});
  NodeRecord moved = NodeOf(1);
  moved.client_address = "elsewhere:6170";
  Change(metadata_.Register(moved));
  EXPECT_EQ(metadata_.nodes().at(NodeId(1)).client_address, "elsewhere:6170");
  EXPECT_EQ(metadata_.nodes().at(NodeId(1)).duty, NodeDuty::kDrain);
  moved.incarnation = Incarnation(7);
  const absl::Status refused = metadata_.Register(moved).status();
  EXPECT_EQ(refused.code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_THAT(std::string(refused.message()), HasSubstr("another disk"));
}

TEST_F(MetadataTest, ANodeCanBeForgotten) {
  Change(metadata_.Register(NodeOf(1)));
  Change(MetadataChange{.nodes = {}, .forgotten = {NodeId(1)}, .shards = {}});
  EXPECT_TRUE(metadata_.nodes().empty());
}

// A leader that does not know yet that it was replaced.
TEST_F(MetadataTest, OfTwoChangesOfOneMetadataOnlyTheFirstHappens) {
  for (int round = 0; round < 2; ++round) {
    const Metadata before = metadata_;
    Change(metadata_.Register(NodeOf(2 * round + 1)));
    EXPECT_FALSE(Commit(before, *before.Register(NodeOf(2 * round + 2))));
    EXPECT_EQ(Loaded(), metadata_);
  }
}

TEST_F(MetadataTest, RecordsWhatBeginsAndEndsTogether) {
  Change(metadata_.Claim(sharding::BootstrapReport(3)));
  Change(metadata_.Record({.begun = {MoveOf(1), MoveOf(2)}, .ended = {}, .at = WallTime(kHour)}));
  ASSERT_EQ(metadata_.operations().size(), 2u);
  EXPECT_EQ(StateOf(1), OperationState::kRunning);
  EXPECT_EQ(metadata_.operations().at(OperationId(2)).begun, WallTime(kHour));
  Change(metadata_.Record({.begun = {MoveOf(1)},
                           .ended = {{.id = OperationId(1),
                                      .state = OperationState::kFailed,
                                      .reason = "node 4 is down"}},
                           .at = WallTime(2 * kHour)}));
  EXPECT_EQ(StateOf(1), OperationState::kFailed);
  EXPECT_EQ(metadata_.operations().at(OperationId(1)).reason, "node 4 is down");
  EXPECT_EQ(metadata_.operations().at(OperationId(1)).ended, WallTime(2 * kHour));
  EXPECT_EQ(ShardOf(metadata_.operations().at(OperationId(3)).step), ShardId(1));
}

TEST_F(MetadataTest, OfAShardOneOperationRunsAtATime) {
  Change(metadata_.Claim(sharding::BootstrapReport(2)));
  Change(metadata_.Record({.begun = {MoveOf(1), MoveOf(1)}, .ended = {}, .at = {}}));
  EXPECT_EQ(metadata_.operations().size(), 1u);
  EXPECT_TRUE(metadata_.Record({.begun = {MoveOf(1)}, .ended = {}, .at = {}}).empty());
}

TEST_F(MetadataTest, WhatHasEndedStaysAsItIs) {
  Change(metadata_.Claim(sharding::BootstrapReport(2)));
  Change(metadata_.Record({.begun = {MoveOf(1)}, .ended = {}, .at = {}}));
  Change(metadata_.Record(EndOf(1, OperationState::kCancelled)));
  EXPECT_TRUE(metadata_.Record(EndOf(1, OperationState::kSucceeded)).empty());
  EXPECT_TRUE(metadata_.Record(EndOf(9, OperationState::kSucceeded)).empty());
}

TEST_F(MetadataTest, ASplitGetsAnIdThatNoShardHasOrWasPromised) {
  EXPECT_TRUE(metadata_.Record({.begun = {SplitOf(1)}, .ended = {}, .at = {}}).empty());
  EXPECT_TRUE(absl::IsUnavailable(metadata_.Begin(SplitOf(1), {}).status()));
  Change(metadata_.Claim(sharding::BootstrapReport(3)));
  Change(metadata_.Record({.begun = {SplitOf(1), SplitOf(2)}, .ended = {}, .at = {}}));
  Change(metadata_.Record({.begun = {SplitOf(3)}, .ended = {}, .at = {}}));
  for (uint64_t id = 1; id <= 3; ++id) {
    EXPECT_EQ(metadata_.operations().at(OperationId(id)).child,
              ShardId(kFirstNamedShard.value() + id - 1));
  }
}

TEST_F(MetadataTest, OnlyTheLastOperationsAreRemembered) {
  Change(metadata_.Claim(sharding::BootstrapReport(2)));
  Change(metadata_.Record({.begun = {MoveOf(2)}, .ended = {}, .at = {}}));
  for (uint64_t id = 2; id <= kMaxEndedOperations + 10; ++id) {
    Change(metadata_.Record({.begun = {MoveOf(1)}, .ended = {}, .at = {}}));
    Change(metadata_.Record(EndOf(id, OperationState::kSucceeded)));
  }
  EXPECT_EQ(metadata_.operations().size(), kMaxEndedOperations + 1);
  EXPECT_TRUE(metadata_.operations().contains(OperationId(1)));  // it runs
  EXPECT_FALSE(metadata_.operations().contains(OperationId(10)));
  EXPECT_TRUE(metadata_.operations().contains(OperationId(11)));
}

TEST_F(MetadataTest, AsManyAsOneTransactionTakes) {
  Change(metadata_.Claim(sharding::BootstrapReport(128)));
  for (uint64_t round = 0; round < 8; ++round) {
    OperationNews news;
    for (uint64_t shard = 1; shard <= 60; ++shard) {
      news.begun.push_back(MoveOf(shard));
      if (round > 0) news.ended.push_back(EndOf(60 * (round - 1) + shard).ended[0]);
    }
    Change(metadata_.Record(news));
  }
  EXPECT_EQ(metadata_.operations().size(), kMaxEndedOperations + 60);
}

TEST_F(MetadataTest, WhatAPersonAsksForBeginsOnce) {
  Change(metadata_.Claim(sharding::BootstrapReport(2)));
  const WallTime now{std::chrono::seconds(5)};
  const auto begun = metadata_.Begin(MoveOf(1), now);
  ASSERT_TRUE(begun.ok());
  EXPECT_EQ(begun->operations.back().id, OperationId(1));
  EXPECT_EQ(begun->operations.back().begun, now);
  Change(begun);
  Change(metadata_.Record({.begun = {MoveOf(2)}, .ended = {}, .at = {}}));
  const auto again = metadata_.Begin(MoveOf(1), now);
  ASSERT_TRUE(again.ok());
  EXPECT_EQ(again->operations.back().id, OperationId(1));
  const absl::Status busy = metadata_.Begin(SplitOf(1), now).status();
  EXPECT_TRUE(absl::IsUnavailable(busy));
  EXPECT_THAT(std::string(busy.message()), HasSubstr("operation 1 changes the shard"));
  Change(metadata_.Cancel(OperationId(1)));
  EXPECT_TRUE(absl::IsUnavailable(metadata_.Begin(MoveOf(1), now).status()));
  Change(metadata_.Record(EndOf(1, OperationState::kCancelled)));
  EXPECT_EQ(metadata_.Begin(MoveOf(1), now)->operations.back().id, OperationId(3));
}

TEST_F(MetadataTest, WhatRunsCanBeCancelled) {
  Change(metadata_.Claim(sharding::BootstrapReport(2)));
  Change(metadata_.Record({.begun = {MoveOf(1)}, .ended = {}, .at = {}}));
  EXPECT_TRUE(absl::IsNotFound(metadata_.Cancel(OperationId(2)).status()));
  Change(metadata_.Cancel(OperationId(1)));
  EXPECT_EQ(StateOf(1), OperationState::kCancelling);
  EXPECT_TRUE(metadata_.Cancel(OperationId(1))->empty());
  Change(metadata_.Record(EndOf(1, OperationState::kCancelled)));
  const absl::Status again = metadata_.Cancel(OperationId(1)).status();
  EXPECT_TRUE(absl::IsFailedPrecondition(again));
  EXPECT_THAT(std::string(again.message()), HasSubstr("cancelled"));
}

TEST_F(MetadataTest, ASplitThatHasHappenedCannotBeCancelled) {
  std::vector<sharding::ShardClaim> claims = sharding::BootstrapReport(1);
  Change(metadata_.Claim(claims));
  OperationRecord split = SplitOf(1);
  split.shard_version = claims[0].descriptor.version;
  Change(metadata_.Record({.begun = {split}, .ended = {}, .at = {}}));
  EXPECT_TRUE(metadata_.Cancel(OperationId(1)).ok());
  sharding::ShardClaim child = claims[0];
  ++claims[0].descriptor.version;
  claims[0].descriptor.slot_range.last = {99};
  child.descriptor = {.shard = ShardId(kFirstNamedShard),
                      .slot_range = {.first = {100}},
                      .version = claims[0].descriptor.version};
  claims.push_back(child);
  Change(metadata_.Claim(claims));
  const absl::Status late = metadata_.Cancel(OperationId(1)).status();
  EXPECT_TRUE(absl::IsFailedPrecondition(late));
  EXPECT_THAT(std::string(late.message()), HasSubstr("split already"));
}

TEST_F(MetadataTest, ForeignAndDamagedRowsAreRefused) {
  Change(metadata_.Register(NodeOf(1)));
  Change(metadata_.Claim(sharding::BootstrapReport(2)));
  Change(metadata_.Record({.begun = {MoveOf(1), SplitOf(2)}, .ended = {}, .at = {}}));
  const std::vector<Row> good = Rows();
  for (size_t i = 0; i < good.size(); ++i) {
    std::vector<Row> rows = good;
    rows[i].value.pop_back();
    EXPECT_TRUE(absl::IsDataLoss(Metadata::Load(rows).status())) << rows[i].key;
    rows = good;
    rows[i].key.back() ^= 1;
    EXPECT_TRUE(absl::IsDataLoss(Metadata::Load(rows).status())) << rows[i].key;
  }
  std::vector<Row> rows = good;
  rows.push_back({.key = "{directory}x12345678", .value = ""});
  EXPECT_TRUE(absl::IsDataLoss(Metadata::Load(rows).status()));
}

TEST(OperationRecordCodec, ReadsAndWritesTheGoldenFile) {
  OperationRecord record = MoveOf(300);
  record.id = OperationId(7);
  record.state = OperationState::kFailed;
  record.begun = WallTime(std::chrono::seconds(1'700'000'000));
  record.ended = WallTime(std::chrono::seconds(1'700'000'060));
  record.reason = "node 4 is down";
  const std::string golden = tests::ReadGoldenFile("operation_record.hex");
  EXPECT_EQ(tests::ToHex(EncodeOperationRecord(record)), tests::ToHex(golden));
  EXPECT_EQ(*DecodeOperationRecord(golden), record);
  for (size_t size = 0; size < golden.size(); ++size) {
    EXPECT_FALSE(DecodeOperationRecord(golden.substr(0, size)).ok()) << size;
  }
  std::string newer = golden;
  ++newer[1];
  EXPECT_TRUE(absl::IsUnimplemented(DecodeOperationRecord(newer).status()));
}

TEST(OperationRecordCodec, EveryKindOfStepComesBack) {
  for (const sharding::Step& step : std::vector<sharding::Step>{
           sharding::MoveReplica{.shard = ShardId(1), .from = NodeId(2), .to = NodeId(3)},
           sharding::AddReplica{.shard = ShardId(1), .to = NodeId(3)},
           sharding::RemoveReplica{.shard = ShardId(1), .from = NodeId(2)},
           sharding::SplitShard{.shard = ShardId(1), .at = {16383}}}) {
    OperationRecord record = MoveOf(1);
    record.id = OperationId(1);
    record.step = step;
    record.child = ShardId(9);
    EXPECT_EQ(*DecodeOperationRecord(EncodeOperationRecord(record)), record);
  }
}

TEST(NodeRecordCodec, ReadsAndWritesTheGoldenFile) {
  NodeRecord record = NodeOf(3);
  record.duty = NodeDuty::kLeave;
  record.weight = 200;
  const std::string golden = tests::ReadGoldenFile("node_record.hex");
  EXPECT_EQ(tests::ToHex(sharding::EncodeNodeRecord(record)), tests::ToHex(golden));
  EXPECT_EQ(*sharding::DecodeNodeRecord(golden), record);
  for (size_t size = 0; size < golden.size(); ++size) {
    EXPECT_FALSE(sharding::DecodeNodeRecord(golden.substr(0, size)).ok()) << size;
  }
  std::string newer = golden;
  newer[1] = 2;
  record.redis_address = "n:1";
  EXPECT_EQ(sharding::EncodeNodeRecord(record), newer + "\x03n:1");
  EXPECT_EQ(*sharding::DecodeNodeRecord(newer + "\x03n:1"), record);
  newer[1] = 3;
  record.redis_cluster_address = "n:2";
  EXPECT_EQ(sharding::EncodeNodeRecord(record), newer + "\x03n:1\x03n:2");
  EXPECT_EQ(*sharding::DecodeNodeRecord(newer + "\x03n:1\x03n:2"), record);
  newer[1] = 5;
  EXPECT_TRUE(absl::IsUnimplemented(sharding::DecodeNodeRecord(newer).status()));
}

}  // namespace
}  // namespace flotilla::kv
