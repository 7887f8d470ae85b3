// Commands that a key or a slot addresses to a shard, and reads that a session stores.
#include <cstdint>
#include <string>

#include "gtest/gtest.h"
#include "kv/command.h"
#include "sharding/slot.h"
#include "tests/kv/shard_fixture.h"

namespace flotilla::kv {
namespace {

// The slot of "b" is 3300, and that of "a" is 15495.
AppliedState LowerHalfOfTheSlots() {
  AppliedState state = NewShardState();
  state.descriptor.slot_range.last = sharding::Slot{8191};
  return state;
}

TEST(AddressedCommands, OnlyTheOwnerOfAKeyOpensASessionForIt) {
  TestShard shard(LowerHalfOfTheSlots());
  EXPECT_EQ(shard.Do(OpenSession{"a"}).code, ResultCode::kWrongShard);
  EXPECT_TRUE(DecodeSessionToken(shard.Do(OpenSession{"b"}).session_token).ok());
  EXPECT_EQ(shard.Do(OpenSession{std::string(5000, 'k')}).code, ResultCode::kInvalid);
}

TEST(AddressedCommands, ASessionOfAnotherShardIsNotCalledExpired) {
  TestShard shard;
  SessionToken token = shard.OpenSession();
  token.shard = ShardId(8);
  EXPECT_EQ(shard.Do(Put{"k", "v"}, InSession(token, 1)).code, ResultCode::kSessionOfOtherShard);
}

TEST(AddressedCommands, OnlyTheOwnerOfASlotDeletesARangeForIt) {
  TestShard shard(LowerHalfOfTheSlots());
  shard.Do(Put{"b", "v"});
  EXPECT_EQ(shard.Do(DeleteRange{.limit = 9, .slot = sharding::Slot{8192}}).code,
            ResultCode::kWrongShard);
  const CommandResult page = shard.Do(DeleteRange{.limit = 9, .slot = sharding::Slot{8191}});
  EXPECT_EQ(page.deleted, 1U);
  EXPECT_EQ(page.slot_range, shard.applied().descriptor.slot_range);
}

TEST(AddressedCommands, ARetryGetsTheRowThatTheFirstAttemptRead) {
  TestShard shard;
  const SessionToken session = shard.OpenSession();
  shard.Do(Put{"k", "first", 60'000});
  const Batch take{{ReadKey{"k"}, Delete{"k"}}};
  CommandResult first = shard.Do(take, InSession(session, 1));
  EXPECT_EQ(first.nested.at(0).rows.at(0).value, "first");
  shard.Do(Put{"k", "second"});
  shard.Restart();
  first.replayed = true;
  EXPECT_EQ(shard.Do(take, InSession(session, 1)), first);
  EXPECT_EQ(shard.Value("k"), "second");
}

TEST(AddressedCommands, TheOldestWritePassesASessionThatLaterAnswersHaveFilled) {
  TestShard shard;
  const SessionToken session = shard.OpenSession();
  shard.Do(Put{"k", std::string(1 << 20, 'v')});
  const auto read = [&](uint64_t sequence, Elapsed elapsed) {
    const Command command{.identity = InSession(session, sequence, 1),
                          .operation = Batch{{ReadKey{"k"}}}};
    return shard.TryApply({shard.MakeEntry({command}, elapsed)})->front().results.front().code;
  };
  const Elapsed version_3{.majority = MajorityTime()};
  for (uint64_t sequence = 3; sequence < 11; ++sequence) {
    ASSERT_EQ(read(sequence, version_3), ResultCode::kOk);
  }
  EXPECT_EQ(read(2, version_3), ResultCode::kWindowFull);
  EXPECT_EQ(read(1, {}), ResultCode::kWindowFull) << "as release 0.2.0 applies it";
  EXPECT_EQ(read(1, version_3), ResultCode::kOk);
}

}  // namespace
}  // namespace flotilla::kv
