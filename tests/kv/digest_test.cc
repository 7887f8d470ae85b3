// What the digest of a page covers, and what it must overlook.
#include "kv/rows/digest.h"

#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "kv/rows/rows.h"
#include "tests/kv/shard_fixture.h"
#include "tests/support/golden_file.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::kv {
namespace {

using ::testing::ElementsAre;

constexpr uint32_t kLargePage = 1 << 20;

std::vector<PageDigest> AllPages(const storage::StateReader& state, uint32_t bytes = kLargePage) {
  std::vector<PageDigest> pages;
  do {
    const std::string from = pages.empty() ? "" : pages.back().next;
    pages.push_back(DigestOf(state, {.from = from, .bytes = bytes}).value());
  } while (!pages.back().next.empty());
  return pages;
}

// Leaves rows of every kind.
void Fill(TestShard& shard) {
  shard.Do(Put{"plain", "v"}, InSession(shard.OpenSession(), 1));
  shard.Do(Put{"expiring", "v", 60'000});
  shard.Do(redis::Call{.commands = {{"hset", "hash", "field", "v"}}});
  shard.Do(redis::Call{.commands = {{"hset", "dropped", "field", "v"}}});
  shard.Do(Delete{"dropped"});
  shard.Apply({{.keyspace = kSystemKeyspace, .operation = Put{"{system}row", "v"}}});
}

TEST(Digest, FormatsAreThoseOfEveryOtherBuild) {
  const std::string golden = tests::ReadGoldenFile("scrub/digest_page.hex");
  const DigestPage page{.from = DataRowKey(0, "k"), .bytes = 512 << 10};
  EXPECT_EQ(tests::ToHex(EncodeCommand({.operation = page})), tests::ToHex(golden));
  EXPECT_EQ(EncodeCommand(DecodeCommand(golden).value()), golden);

  tests::MemoryState state;
  state.rows() = {{DataRowKey(0, "a"), "1"}, {DataRowKey(0, "b"), "22"}, {DataRowKey(0, "c"), "3"}};
  const PageDigest digest = DigestOf(state, {.bytes = 73}).value();
  EXPECT_EQ(absl::BytesToHexString(digest.hash),
            "e5b4210cf99d54025a3d098895507a2112d9e62ec8ad6376819977a5d58755b2");
  EXPECT_EQ(digest.next, DataRowKey(0, "c"));
}

TEST(Digest, APageHoldsRowsOfOneKind) {
  TestShard shard;
  Fill(shard);
  std::vector<std::string> ends;
  for (const PageDigest& page : AllPages(shard.state())) ends.push_back(DescribeRowKey(page.next));
  EXPECT_THAT(ends, ElementsAre("sessions", "key \"expiring\"", "deadlines", "hash fields",
                                "dropped hashes", "start"));
}

TEST(Digest, TheSmallestPageHoldsOneRow) {
  TestShard shard;
  Fill(shard);
  EXPECT_EQ(AllPages(shard.state(), 0).size(), shard.state().rows().size());
}

TEST(Digest, EveryRowCounts) {
  TestShard shard;
  Fill(shard);
  const std::vector<PageDigest> sound = AllPages(shard.state());
  for (const auto& [key, value] : shard.state().rows()) {
    SCOPED_TRACE(DescribeRowKey(key));
    tests::MemoryState other = shard.state();
    other.rows().erase(key);
    EXPECT_NE(AllPages(other), sound);
    if (key == AppliedRowKey() || key == ShardRowKey()) continue;
    other.rows()[key] = value + "x";
    EXPECT_NE(AllPages(other), sound);
  }
}

TEST(Digest, TheRowsAboutTheReplicaCountButForTheSizeEstimate) {
  TestShard shard;
  Fill(shard);
  const auto with = [&](const auto& change) {
    AppliedState applied = shard.applied();
    change(applied);
    tests::MemoryState state = shard.state();
    state.Write(StateMachine::InitialRows(applied));
    return AllPages(state);
  };
  const std::vector<PageDigest> sound = AllPages(shard.state());
  EXPECT_NE(with([](AppliedState& applied) { ++applied.revision; }), sound);
  EXPECT_NE(with([](AppliedState& applied) { ++applied.expiry.clock_ms; }), sound);
  EXPECT_NE(with([](AppliedState& applied) { ++applied.descriptor.version; }), sound);
  EXPECT_EQ(with([](AppliedState& applied) { applied.owned_bytes_max = 1000; }), sound);
}

TEST(Digest, FromVersion4OnARowBeforeTheFirstDeadlineDoesNotCount) {
  TestShard shard;
  const auto counts = [&shard](uint64_t due_ms, uint32_t version) {
    const Command command{.operation = DigestPage{DeadlineRowKey({}), kLargePage}};
    const raft::Entry entry =
        shard.MakeEntry({command}, {.majority = MajorityTime(), .cluster_version = version});
    const DigestPage page = shard.TryApply({entry}).value()[0].page_to_digest.value();
    tests::MemoryState revived = shard.state();
    revived.rows()[DeadlineRowKey({due_ms, DataRowKey(0, "gone")})] = "";
    return DigestOf(revived, page).value() != DigestOf(shard.state(), page).value();
  };
  EXPECT_TRUE(counts(1, 3));
  EXPECT_FALSE(counts(1, 4));
  shard.UseVersion4();
  shard.Do(Put{"expiring", "v", 60'000});
  const uint64_t first_ms = shard.applied().expiry.first_deadline_ms;
  EXPECT_FALSE(counts(first_ms - 1, 4));
  EXPECT_TRUE(counts(first_ms, 4));
}

TEST(Digest, AMalformedAppliedRowIsDataLoss) {
  TestShard shard;
  shard.state().rows()[AppliedRowKey()].pop_back();
  EXPECT_TRUE(absl::IsDataLoss(DigestOf(shard.state(), {.bytes = kLargePage}).status()));
}

TEST(Digest, ABatchEndsBehindTheEntryThatAsks) {
  TestShard single;
  std::vector<raft::Entry> entries;
  for (const std::vector<Command>& commands : std::vector<std::vector<Command>>{
           {{.operation = Put{"k", "1"}}},
           {{.operation = DigestPage{.from = "f"}}, {.operation = Put{"k", "2"}}}}) {
    entries.push_back(single.MakeEntry(commands));
    ASSERT_TRUE(single.TryApply({entries.back()}).ok());
  }
  entries.push_back(single.MakeEntry({{.operation = Put{"k", "3"}}}));

  TestShard batched;
  const std::vector<EntryResult> results = batched.TryApply(entries).value();
  ASSERT_EQ(results.size(), 2u);
  EXPECT_FALSE(results[0].page_to_digest.has_value());
  EXPECT_EQ(results[1].page_to_digest.value().from, "f");
  EXPECT_EQ(results[1].results[0].version, results[1].index.value());
  EXPECT_EQ(AllPages(batched.state()), AllPages(single.state()));
  EXPECT_FALSE(batched.TryApply({entries[2]}).value()[0].page_to_digest.has_value());
}

TEST(Digest, AChildIsTheSameWhetherItWasMadeOrLoaded) {
  TestShard parent;
  Fill(parent);
  parent.Do(SplitShard{.child = ShardId(8),
                       .at = sharding::Slot{8192},
                       .shard_version = parent.applied().descriptor.version});
  ASSERT_TRUE(parent.applied().StandsAtSplit());
  TestShard made = TestShard::ChildOf(parent);
  TestShard loaded = TestShard::LoadedChildOf(parent);
  for (TestShard* child : {&made, &loaded}) child->Do(DigestPage{});
  EXPECT_EQ(AllPages(made.state()), AllPages(loaded.state()));
}

TEST(Digest, TheCommandIsTheShardsOwnAndBounded) {
  TestShard shard;
  EXPECT_EQ(shard.Do(DigestPage{}, InSession(shard.OpenSession(), 1)).code, ResultCode::kInvalid);
  EXPECT_EQ(shard.Do(DigestPage{.bytes = UINT32_MAX}).code, ResultCode::kInvalid);
}

TEST(Digest, AnyRowKeyHasADescription) {
  EXPECT_EQ(DescribeRowKey(DataRowKey(0, "a\n\xff")), R"(key "a\n\xff")");
  EXPECT_EQ(DescribeRowKey(DataRowKey(kSystemKeyspace, "a")), R"(system key "a")");
  EXPECT_EQ(DescribeRowKey(AllDataRowsBegin()), R"(row "\x10")");
}

}  // namespace
}  // namespace flotilla::kv
