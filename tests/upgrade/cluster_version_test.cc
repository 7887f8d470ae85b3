#include "kv/cluster_version.h"

#include <string>
#include <utility>

#include "kv/command.h"
#include "kv/read.h"
#include "node/peer/envelope.h"
#include "tests/support/golden_file.h"
#include <gtest/gtest.h>

namespace flotilla::kv {
namespace {

uint32_t NeededBy(Operation operation) {
  const WriteIdentity identity{.session = SessionToken{ShardId(300), LogIndex(70'000), 2},
                               .sequence = 1'000};
  return VersionNeededBy(EncodeCommand({.identity = identity, .operation = std::move(operation)}));
}

TEST(ClusterVersion, TheOperationsOfTheFirstReleaseNeedVersion1) {
  const Put put{"k", "v"};
  for (const Operation& operation : std::initializer_list<Operation>{
           put, Delete{"k"}, CompareAndSwap{}, Increment{"k", 1}, Append{"k", "v"}, DeleteRange{},
           Batch{{put}}, Txn{.then = {put}, .otherwise = {put}}, OpenSession{}, CloseSession{},
           KeepAlive{}, SplitShard{}, CallOffSplit{}, SweepShard{}}) {
    EXPECT_EQ(NeededBy(operation), 1) << operation.index();
  }
}

TEST(ClusterVersion, ATimeToLiveNeedsVersion2WhereverItStands) {
  const Put put{"k", "v"};
  const Put expiring{"k", "v", 5};
  EXPECT_EQ(NeededBy(expiring), 2);
  EXPECT_EQ(NeededBy(CompareAndSwap{.ttl_ms = 5}), 2);
  EXPECT_EQ(NeededBy(Batch{{put, expiring}}), 2);
  EXPECT_EQ(NeededBy(Txn{.then = {put, expiring}}), 2);
  EXPECT_EQ(NeededBy(Txn{.then = {put}, .otherwise = {expiring}}), 2);
}

TEST(ClusterVersion, ATimeToLiveBeyondACenturyNeedsVersion3) {
  constexpr uint64_t kCenturyMs = 3'155'760'000'000;
  const Put far{"k", "v", kCenturyMs + 1};
  EXPECT_EQ(NeededBy(Put{"k", "v", kCenturyMs}), 2);
  EXPECT_EQ(NeededBy(far), 3);
  EXPECT_EQ(NeededBy(CompareAndSwap{.ttl_ms = far.ttl_ms}), 3);
  EXPECT_EQ(NeededBy(Batch{{far}}), 3);
  EXPECT_EQ(NeededBy(Txn{.then = {far}}), 3);
  EXPECT_EQ(VersionNeededBy(EncodeCommand({.operation = Txn{.otherwise = {far}}}), 2), 3);
}

TEST(ClusterVersion, EachKindNeedsTheVersionOfTheFirstReleaseThatHadIt) {
  for (int kind = 16; kind < 256; ++kind) {
    std::string command = EncodeCommand({.operation = KeepAlive{}});
    command.back() = static_cast<char>(kind);
    // The version of a swap also depends on its condition.
    if (kind == 17) command = EncodeCommand({.operation = CompareAndSwap{{.key = "k"}, "v", 5}});
    // The versions of these two depend on the types of their keys.
    if (kind == 19) command = EncodeCommand({.operation = redis::Call()});
    if (kind == 21) command = EncodeCommand({.operation = RestorePage()});
    // These two exist only within a batch.
    if (kind == 24) command = EncodeCommand({.operation = Batch{{SetValue{"k", "v"}}}});
    if (kind == 25) command = EncodeCommand({.operation = Batch{{ReadKey{"k"}}}});
    // The version of a transaction depends on its body.
    if (kind == 36) command = EncodeCommand({.operation = BeginTxn()});
    if (kind == 37) command = EncodeCommand({.operation = PrepareTxn()});
    const uint32_t version = kind <= 21 ? 2 : kind <= 44 ? 3 : kind <= 47 ? 4 : 5;
    EXPECT_EQ(VersionNeededBy(command), version) << kind;
    EXPECT_EQ(VersionNeededBy(command, 2), version) << kind;
  }
}

TEST(ClusterVersion, ASharedCommitNeedsVersion4) {
  const TxnBody body{.shares = std::vector<uint32_t>{0, 0}};
  EXPECT_EQ(NeededBy(BeginTxn{body}), 4);
  EXPECT_EQ(NeededBy(PrepareTxn{.body = body}), 4);
}

TEST(ClusterVersion, AVersionHasTheRequestsOfAllEarlierOnes) {
  const std::string batch = EncodeCommand({.operation = Batch{{Put{"k", "v", 5}}}});
  for (const uint32_t version : {2U, 3U}) {
    EXPECT_EQ(VersionNeededBy(batch, version), version);
    EXPECT_EQ(VersionNeededBy(ReadRequest{.operation = Get{"k"}}, version), version);
  }
}

TEST(ClusterVersion, SystemRowsAreWrittenFromVersion2OnAndReadAtAny) {
  EXPECT_EQ(VersionNeededBy(EncodeCommand({.keyspace = kSystemKeyspace, .operation = Put{}})), 2);
  EXPECT_EQ(VersionNeededBy(ReadRequest{kSystemKeyspace, Get{"k"}}), 1);
  EXPECT_EQ(VersionNeededBy(EncodeCommand({.keyspace = 1, .operation = Put{}})), 4);
  EXPECT_EQ(VersionNeededBy(ReadRequest{1, Get{"k"}}), 4);
}

TEST(ClusterVersion, RedisReadsAndCountsOfBytesNeedVersion2) {
  EXPECT_EQ(VersionNeededBy(ReadRequest{.operation = BatchGet{}}), 1);
  EXPECT_EQ(VersionNeededBy(ReadRequest{.operation = ScanPage{}}), 1);
  EXPECT_EQ(VersionNeededBy(ReadRequest{.operation = ScanPage{.counts_bytes = true}}), 2);
  EXPECT_EQ(VersionNeededBy(ReadRequest{.operation = redis::ReadCall{}}), 2);
}

TEST(GoldenFormats, KindsOfClusterVersion4) {
  const std::string command = EncodeCommand(
      {.operation = DecideTxn{
           .id = {sharding::Slot(258), 7}, .answer = "a", .shared_answers = {{"t", 2, 1, "r"}}}});
  EXPECT_EQ(VersionNeededBy(command), 4);
  std::string bytes = EncodeEntryPayload(WallTime(), {command}, {5, 60, MajorityTime{7, 9}, 4});
  const sharding::SlotRange slots{sharding::Slot(1), sharding::Slot(2)};
  for (const ReadOperation& read :
       std::initializer_list<ReadOperation>{ListLeases{{slots, "k"}}, ListLockQueues{{slots, "k"}},
                                            AwaitWrites{slots, LogIndex(3), 4}}) {
    EXPECT_EQ(VersionNeededBy(ReadRequest{.operation = read}), 4);
    bytes += EncodeReadRequest({.operation = read});
  }
  node::EnvelopeWriter envelope;
  envelope.Add(node::Broadcast{.process = 2, .number = 3, .settled = 1, .payload = "m"}, {});
  envelope.Add(node::BroadcastAnswer{.process = 2, .number = 3, .payload = "a"}, {});
  bytes += envelope.Take(4);
  EXPECT_EQ(tests::ToHex(bytes), tests::ToHex(tests::ReadGoldenFile("version_4.hex")));
}

}  // namespace
}  // namespace flotilla::kv
