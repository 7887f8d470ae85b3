// Whom the client asks while nodes tell it what is not so (client/calls/node_search.h).
#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/random.h"
#include "client/calls/node_search.h"
#include "tests/client/core/core_fixture.h"
#include <gtest/gtest.h>

namespace flotilla::client {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

TEST(NodeSearch, AsksEveryNodeWithinTwoRoundsWhateverItIsAdvised) {
  for (const size_t nodes : {1, 2, 5, 9}) {
    NodeSearch search;
    std::set<size_t> asked;
    size_t tries = 0;
    for (; asked.size() < nodes; search.RecordFailedAttempt(), ++tries) {
      ASSERT_LE(tries, 2 * nodes);
      if (search.follows_hint()) {
        search.UseHint();
        asked.insert(0);
      } else {
        asked.insert(search.NextInRing(nodes, [](size_t) { return true; }));
      }
    }
  }
}

TEST(NodeSearch, PassesOverWhoMayNotBeAsked) {
  NodeSearch search;
  const auto odd = [](size_t index) { return index % 2 == 1; };
  EXPECT_EQ(search.NextInRing(4, odd), 1);
  EXPECT_EQ(search.NextInRing(4, odd), 3);
  EXPECT_EQ(search.NextInRing(4, odd), 1);
  EXPECT_EQ(search.NextInRing(4, [](size_t) { return false; }), 4) << "nobody";
}

// One node is of the majority. The others were cut off at some time, answer all the same, and name
// whomever they like.
class Liars {
 public:
  Liars(FakeCluster& cluster, std::vector<std::string> names, uint64_t seed)
      : cluster_(cluster), names_(std::move(names)), random_(seed) {
    honest_ = names_[random_.Below(names_.size())];
    cluster_.leader = honest_;
    cluster_.shards.front().descriptor.version = kVersion;
    cluster_.misinform = [this](const std::string& asked, ShardMap& map) {
      if (asked != honest_) Misinform(map);
    };
    cluster_.refuse = [this](const Received& received) { return Refuse(received); };
  }

  void Misinform(ShardMap& map) {
    for (ShardRoute& route : map.shards) {
      route.descriptor.version = random_.Between(1, kVersion);
      route.leader_endpoint = Anybody();
    }
  }

  std::optional<ServerError> Refuse(const Received& received) {
    if (received.endpoint == honest_) {
      if (received.shard_version == kVersion) return std::nullopt;
      return Make(Reason::kWrongShard, RouteHint{ShardId(1), kVersion, honest_});
    }
    switch (random_.Below(4)) {
      case 0:
        return Make(Reason::kNotLeader, Hint());
      case 1:
        return Make(Reason::kWrongShard, Hint());
      case 2:
        return Make(Reason::kNoLeader, std::nullopt);
      default:
        return Make(Reason::kNotReady, std::nullopt);
    }
  }

 private:
  static constexpr uint64_t kVersion = 5;

  static ServerError Make(Reason reason, std::optional<RouteHint> route) {
    const StatusCode code =
        reason == Reason::kWrongShard ? StatusCode::kFailedPrecondition : StatusCode::kUnavailable;
    return {code, reason, Outcome::kNotApplied, "says a liar", Duration(0), std::move(route)};
  }
  RouteHint Hint() { return {ShardId(1), random_.Between(1, kVersion), Anybody()}; }
  std::string Anybody() {
    const std::string& name = names_[random_.Below(names_.size())];
    return name == honest_ ? "" : name;
  }

  FakeCluster& cluster_;
  const std::vector<std::string> names_;
  Random random_;
  std::string honest_;
};

TEST_F(CoreTest, ACallFindsTheOneNodeThatHelpsWhateverTheOthersSay) {
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    std::vector<std::string> names;
    for (uint64_t i = 0, count = random.Between(2, 7); i < count; ++i) {
      names.push_back("node" + std::to_string(i));
    }
    FakeCluster cluster(time_, names);
    Liars liars(cluster, names, random.Next());
    CoreOptions options;
    options.endpoints = names;
    ClientCore core(options, time_, time_, random.Split(), cluster);
    for (int call = 0; call < 3; ++call) {
      const size_t before = cluster.received().size();
      auto ended = std::make_shared<Ended>();
      core.Execute(MakeCall(ended, Get{"k"}, seconds(60)));
      ASSERT_TRUE(time_.RunUntil([&] { return ended->done(); }));
      ASSERT_TRUE(ended->ok()) << ended->status().ToString();
      // Each try may follow two redirects. The first round may have to bring the map.
      EXPECT_LE(cluster.received().size() - before, 2 * 3 * (2 * names.size() + 1));
    }
    core.Close();
  }
}

// Two that are cut off name each other, and a call that is refused by the one asks the other.
TEST_F(CoreTest, NodesThatNameEachOtherDoNotKeepACall) {
  WarmUp();
  cluster_.leader = "c";
  cluster_.shards.front().descriptor.version = 2;
  cluster_.misinform = [](const std::string& asked, ShardMap& map) {
    if (asked == "c") return;
    map.shards.front().descriptor.version = 1;
    map.shards.front().leader_endpoint = asked == "a" ? "b" : "a";
  };
  cluster_.refuse = [](const Received& received) -> std::optional<ServerError> {
    if (received.endpoint == "c" && received.shard_version == 2) return std::nullopt;
    return ServerError{StatusCode::kFailedPrecondition,
                       Reason::kWrongShard,
                       Outcome::kNotApplied,
                       "wrong shard",
                       Duration(0),
                       std::nullopt};
  };
  const MonoTime start = time_.Now();
  ASSERT_TRUE(Run(Get{"k"})->ok());
  EXPECT_LT(time_.Now() - start, milliseconds(500));
}

// Two tries are all that each of them has time for.
TEST_F(CoreTest, ShortCallsGoOnWithEachOthersSearch) {
  options_.endpoints = {"a", "b", "c"};
  WarmUp();
  cluster_.leader = "c";
  cluster_.misinform = [](const std::string&, ShardMap& map) {
    map.shards.front().leader_endpoint = "a";
  };
  cluster_.refuse = [](const Received& received) -> std::optional<ServerError> {
    if (received.endpoint == "c") return std::nullopt;
    return ServerError{StatusCode::kFailedPrecondition,
                       Reason::kWrongShard,
                       Outcome::kNotApplied,
                       "wrong shard",
                       Duration(0),
                       std::nullopt};
  };
  int failed = 0;
  while (!Run(Get{"k"}, milliseconds(14))->ok()) ASSERT_LT(++failed, 10);
}

TEST_F(CoreTest, ASilentLeaderIsLeftAsSoonAsOthersNameAnother) {
  WarmUp();
  cluster_.Isolate("a");
  auto put = Begin(Put{"k", "v"});
  cluster_.leader = "";
  cluster_.believed_leader = "a";
  time_.RunFor(milliseconds(250));
  EXPECT_FALSE(put->done());
  cluster_.believed_leader.reset();
  cluster_.leader = "b";
  const MonoTime elected = time_.Now();
  ASSERT_TRUE(time_.RunUntil([&] { return put->done(); }));
  EXPECT_TRUE(put->ok());
  EXPECT_LT(time_.Now() - elected, milliseconds(100));
}

TEST_F(CoreTest, EarlierTimeoutsDoNotDelayLeavingASilentLeader) {
  WarmUp();
  for (int i = 0; i < 2; ++i) {
    cluster_.LoseNextReply();
    ASSERT_TRUE(Run(Put{"k", "v"})->ok());
    time_.RunFor(std::chrono::seconds(2));
    ASSERT_TRUE(Run(Put{"k", "v"})->ok());
  }
  ASSERT_EQ(cluster_.received().back().endpoint, "a");
  ASSERT_GT(cluster_.connects("a"), 1U) << "the client has given up on it before";
  cluster_.Isolate("a");
  cluster_.leader = "b";
  const MonoTime cut = time_.Now();
  EXPECT_TRUE(Run(Put{"k", "v"})->ok());
  EXPECT_LT(time_.Now() - cut, options_.link.stalled_after + milliseconds(100));
}

TEST_F(CoreTest, ASlowLeaderIsKeptAsLongAsOthersNameIt) {
  WarmUp();
  cluster_.LoseNextReply();
  const size_t connects = cluster_.connects("a");
  auto get = Begin(Get{"k"});
  time_.RunFor(options_.silence_limit - milliseconds(50));
  EXPECT_FALSE(get->done());
  EXPECT_EQ(cluster_.connects("a"), connects);
  EXPECT_EQ(cluster_.received().back().endpoint, "a") << "nobody else is asked to serve";
}

TEST_F(CoreTest, AConnectionHasTheSilenceLimitToComeToStand) {
  cluster_.Isolate("a");
  options_.endpoints = {"a"};
  auto get = Begin(Get{"k"});
  time_.RunFor(options_.silence_limit - milliseconds(50));
  EXPECT_EQ(cluster_.connects("a"), 1);
}

TEST_F(CoreTest, ANodeThatOwesTheMapIsNotWaitedFor) {
  cluster_.Isolate("a");
  cluster_.leader = "b";
  const MonoTime start = time_.Now();
  ASSERT_TRUE(Run(Put{"k", "v"})->ok());
  EXPECT_LT(time_.Now() - start, milliseconds(500));
}

}  // namespace
}  // namespace flotilla::client
