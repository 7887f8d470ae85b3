#include "backup/point.h"

#include "base/coding.h"
#include "base/crc32c.h"
#include "base/random.h"
#include "tests/support/golden_file.h"
#include <gtest/gtest.h>

namespace flotilla::backup {

namespace {

Point GoldenPoint() {
  Base checkpoint{.shard = ShardId(1),
                  .index = LogIndex(10),
                  .log_time = WallTime(Duration(5)),
                  .node = NodeId(3)};
  checkpoint.manifest.group = ShardId(1);
  checkpoint.manifest.meta.index = LogIndex(10);
  checkpoint.manifest.meta.term = Term(2);
  checkpoint.manifest.meta.configuration.voters = {{NodeId(3), ReplicaId(1)}};
  checkpoint.manifest.meta.configuration.next_replica_id = ReplicaId(2);
  checkpoint.manifest.files = {{"CURRENT", 16, 7}};
  return {.cluster = ClusterId(0xabcd),
          .number = 1,
          .time = WallTime(Duration(9)),
          .marks = {{ShardId(1), {{0}, {99}}, LogIndex(12), LogIndex(13)},
                    {ShardId(2), {{100}, {16383}}, LogIndex(11), LogIndex(11)}},
          .bases = {checkpoint, {ShardId(2), LogIndex(11), ShardId(1)}},
          .pieces = {{ShardId(1), LogIndex(11), LogIndex(13), 1, 1, 0, 40, 0x01020304}}};
}

TEST(Point, IsWrittenAndReadAsTheGoldenFile) {
  const std::string golden = tests::ReadGoldenFile("backup/point.hex");
  EXPECT_EQ(tests::ToHex(EncodePoint(GoldenPoint())), tests::ToHex(golden));
  const absl::StatusOr<Point> point = DecodePoint(golden);
  ASSERT_TRUE(point.ok()) << point.status();
  EXPECT_EQ(EncodePoint(*point), golden);
  EXPECT_EQ(NameOf(point->pieces[0]), "log/0000000001-0000000001");
  EXPECT_EQ(NameOf(point->bases[0].manifest.files[0]), "tables/0000000007-0000000016-CURRENT");
}

TEST(Point, Version2NamesThePointOfEachPiece) {
  Point point = GoldenPoint();
  point.number = 7;
  point.bases.erase(point.bases.begin());
  const std::string golden = tests::ReadGoldenFile("backup/point_v2.hex");
  EXPECT_EQ(tests::ToHex(EncodePoint(point, PointVersion::k2)), tests::ToHex(golden));
  EXPECT_EQ(NameOf(DecodePoint(golden).value().pieces[0]), "log/0000000001-0000000001");
}

TEST(Point, Version3NamesThePointFromWhichEachCheckpointServes) {
  Point point = GoldenPoint();
  point.features.transactions = true;
  point.bases[0].first_point = 2;
  const std::string golden = tests::ReadGoldenFile("backup/point_v3.hex");
  EXPECT_EQ(tests::ToHex(EncodePoint(point)), tests::ToHex(golden));
  EXPECT_EQ(EncodePoint(DecodePoint(golden).value()), golden);
}

TEST(Point, Version4ListsItsFeatures) {
  Point point = GoldenPoint();
  point.features.databases = true;
  point.bases[0].first_point = 2;
  const std::string golden = tests::ReadGoldenFile("backup/point_v4.hex");
  EXPECT_EQ(tests::ToHex(EncodePoint(point, PointVersion::k2)), tests::ToHex(golden));
  EXPECT_EQ(EncodePoint(DecodePoint(golden).value()), golden);
}

TEST(Point, EveryTruncationAndFlippedBitIsDamage) {
  const std::string whole = EncodePoint(GoldenPoint());
  for (size_t at = 0; at < whole.size(); ++at) {
    EXPECT_TRUE(absl::IsDataLoss(DecodePoint(whole.substr(0, at)).status())) << at;
    std::string flipped = whole;
    flipped[at] ^= 4;
    EXPECT_TRUE(absl::IsDataLoss(DecodePoint(flipped).status())) << at;
  }
}

TEST(Point, AnyBytesUnderARightChecksumAreRefusedOrReadBack) {
  Random random(1);
  for (int round = 0; round < 5000; ++round) {
    std::string bytes = EncodePoint(GoldenPoint());
    bytes.resize(bytes.size() - 4);
    bytes[random.Below(bytes.size())] = static_cast<char>(random.Next());
    PutFixed32(bytes, Crc32c(bytes));
    const absl::StatusOr<Point> point = DecodePoint(bytes);
    EXPECT_TRUE(!point.ok() || DecodePoint(EncodePoint(*point)).ok());
  }
}

TEST(Point, EntriesComeBackWithTheirIndexes) {
  const std::vector<raft::Entry> entries = {
      {LogIndex(5), Term(2), raft::EntryKind::kNoop, MakeBytes("")},
      {LogIndex(6), Term(3), raft::EntryKind::kCommand, MakeBytes("ab")}};
  EXPECT_EQ(tests::ToHex(EncodeEntries(entries)), "0201000302026162");
  EXPECT_TRUE(*DecodeEntries(EncodeEntries(entries), LogIndex(5)) == entries);
}

}  // namespace

}  // namespace flotilla::backup
