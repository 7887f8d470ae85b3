// What subscriptions, messages and long pipelines of one user may cost the others.
#include <chrono>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "flotilla/internal/v1/access_policy.pb.h"
#include "server/core/access/policy_changes.h"
#include "tests/server/core/redis_fixture.h"

namespace flotilla::server::redis {
namespace {

using testing::HasSubstr;
using testing::Optional;
using testing::StartsWith;

class RedisChannelsTest : public RedisFixture {
 protected:
  RedisChannelsTest() : RedisFixture(64 << 20) {
    for (const char* user : {"ada", "bob"}) {
      Change(v1::ACCESS_CHANGE_ADD_USER, user);
      tokens_[user] = Change(v1::ACCESS_CHANGE_CREATE_TOKEN, user);
    }
    Change(v1::ACCESS_CHANGE_ENABLE, "ada");
    guard_.Adopt(Policy::Of(stored_));
    guard_.Confirm(clock_.Now());
  }

  std::string Change(v1::AccessChange change, const std::string& user) {
    v1::ChangeAccessRequest request;
    request.set_change(change);
    request.set_user(user);
    request.add_roles("admin");
    request.set_token_ttl_ms(3'600'000);
    v1::ChangeAccessResponse response;
    EXPECT_EQ(ApplyChange(request, {.caller = "ada", .now = clock_.WallNow()}, stored_, response),
              absl::OkStatus());
    return response.token_secret();
  }

  Connection LogIn(const std::string& user) {
    Connection connection = Connect();
    EXPECT_EQ(Ask(connection, Encoded({"auth", tokens_[user]})), kOk);
    return connection;
  }
  Connection Subscribed(const Words& command) {
    Connection connection = LogIn("ada");
    EXPECT_THAT(Ask(connection, Encoded(command)), StartsWith("*3"));
    return connection;
  }
  // Subscribes until a refusal, and returns how often that has succeeded.
  int Fill(const Connection& connection, const std::string& command, const std::string& suffix) {
    int count = 0;
    const auto next = [&] { return std::to_string(++last_name_) + suffix; };
    while (!IsError(Ask(connection, Encoded({command, next()})))) ++count;
    return count;
  }
  // A node that dies or is cut off leaves the others in this state for a moment.
  void LoseCertainty() { guard_.Confirm(clock_.Now() - std::chrono::hours(2)); }
  void ReceiveFromPeer(const std::string& message) {
    service_.channels.Run("", ChannelBus::Reach::kThisNode, {{.name = "c", .message = message}},
                          [](const ChannelResults& results) { EXPECT_EQ(results.counts[0], 1U); });
  }

  StoredPolicy stored_;
  std::map<std::string, std::string> tokens_;
  int last_name_ = 100'000;
};

TEST_F(RedisChannelsTest, AConnectionAndAUserLeaveAQuarterOfTheSubscriptions) {
  for (const auto& [command, suffix] : {std::pair("subscribe", ""), {"psubscribe", "*x"}}) {
    const std::vector<Connection> connections = {LogIn("ada"), LogIn("ada"), LogIn("bob")};
    const int first = Fill(connections[0], command, suffix);
    EXPECT_NEAR(Fill(connections[1], command, suffix), first / 3.0, 2);
    EXPECT_NEAR(Fill(connections[2], command, suffix), first / 3.0, 2);
    EXPECT_LT(input_.used(), kInputBytes * 2 / 3);
  }
  EXPECT_EQ(input_.used(), 0U);
}

TEST_F(RedisChannelsTest, AnotherLoginDoesNotMoveSubscriptionsToAnotherShare) {
  Connection connection = LogIn("ada");
  Ask(connection, "hello 3\npsubscribe a*b\n" + Encoded({"auth", tokens_["bob"]}));
  EXPECT_THAT(Ask(connection, "psubscribe c*d\npunsubscribe a*b\n"), HasSubstr("punsubscribe"));
  connection.reset();
  EXPECT_EQ(input_.used(), 0U);
}

TEST_F(RedisChannelsTest, AMessageFindsExactlyThePatternsThatMatch) {
  const Words patterns = {"",    "*",   "**",   "a",  "a*",  "a?",   "a**", "ab",
                          "ab*", "a*b", "a\\*", "*b", "abc", "[ab]", "b*",  "a?*"};
  std::vector<Connection> subscribers;
  for (const std::string& pattern : patterns)
    subscribers.push_back(Subscribed({"psubscribe", pattern}));
  const Connection publisher = LogIn("bob");
  for (const std::string& channel : Words{"", "a", "b", "ab", "abc", "a*", "a?", "*", "a*b"}) {
    Ask(publisher, Encoded({"publish", channel, "m"}));
    for (size_t i = 0; i < patterns.size(); ++i) {
      const std::string message = Encoded({"pmessage", patterns[i], channel, "m"});
      EXPECT_EQ(ReadReplies(subscribers[i]), Glob(patterns[i]).Matches(channel) ? message : "");
    }
  }
}

TEST_F(RedisChannelsTest, AUserWithLongPipelinesLetsAnotherGoFirst) {
  const std::vector<Connection> greedy = {LogIn("ada"), LogIn("ada"), LogIn("ada")};
  const Connection other = LogIn("bob");
  const uint64_t before = service_.commands;
  for (const Connection& connection : greedy) connection->Receive(Repeated("ping\n", 10'000));
  other->Receive("ping\n");
  EXPECT_EQ(other->output(), "+PONG\r\n");
  EXPECT_LT(service_.commands - before, 5'000U);
  for (const Connection& connection : greedy)
    EXPECT_EQ(ReadReplies(connection), Repeated("+PONG\r\n", 10'000));
}

TEST_F(RedisChannelsTest, AUserHasFewNamesUnderWayAndItsMessagesKeepTheirOrder) {
  std::vector<node::Broadcast> sent;
  node_.on_transmit = [&](const node::PeerItem& item) {
    sent.push_back(std::get<node::Broadcast>(item));
  };
  node_.broadcaster().OnReachable(NodeId(2));
  const std::string channel(1000, 'c');
  const Connection subscriber = Subscribed({"subscribe", channel});
  const Connection greedy = LogIn("ada");
  const Connection other = LogIn("bob");
  std::string commands;
  std::string messages;
  for (int i = 0; i < 50; ++i) {
    commands += Encoded({"publish", channel, std::to_string(i)});
    messages += Encoded({"message", channel, std::to_string(i)});
  }
  Send(greedy, "multi\n" + commands + "exec\n");
  Send(other, "publish elsewhere m\n");
  ASSERT_EQ(sent.size(), 2U);
  EXPECT_THAT(sent[1].payload, HasSubstr("elsewhere"));
  for (uint64_t number = 1; number <= sent.size(); ++number) {
    EXPECT_LT(sent[number - 1].payload.size(), 9'000U);
    node_.broadcaster().OnAnswer(NodeId(2), {.process = 1, .number = number});
  }
  EXPECT_EQ(ReadReplies(subscriber), messages);
  EXPECT_THAT(ReadReplies(greedy), testing::EndsWith(ArrayHead(50) + Repeated(Count(1), 50)));
}

TEST_F(RedisChannelsTest, AStopWaitsForMessagesThatWaitForTheirUsersTurn) {
  const Connection subscriber = Subscribed({"subscribe", "c"});
  LogIn("bob")->Receive(Repeated("ping\n", 10'000));
  service_.channels.Run("bob", ChannelBus::Reach::kAllNodes, {{.name = "c", .message = "m"}},
                        [](const ChannelResults&) {});
  ASSERT_EQ(subscriber->output(), "");
  EXPECT_FALSE(node_.broadcaster().IsIdle());
  RunBriefly();
  EXPECT_EQ(ReadReplies(subscriber), Encoded({"message", "c", "m"}));
  EXPECT_TRUE(node_.broadcaster().IsIdle());
}

TEST_F(RedisChannelsTest, AUserWhoseListsWaitLeavesRoomForThoseOfOthers) {
  node_.broadcaster().OnReachable(NodeId(2));
  std::vector<Connection> waiting;
  for (int i = 0; i < 9; ++i) Send(waiting.emplace_back(LogIn("ada")), "pubsub channels\n");
  EXPECT_THAT(waiting.back()->output(), StartsWith("-TRYAGAIN"));
  Send(waiting.emplace_back(LogIn("bob")), "pubsub channels\n");
  node_.broadcaster().Stop();
  EXPECT_EQ(ReadReplies(waiting.back()), "*0\r\n");
}

TEST_F(RedisChannelsTest, ReportsInOneStepAreBounded) {
  const Connection connection = LogIn("ada");
  EXPECT_THAT(Ask(connection, "multi\n" + Repeated("client list\n", 65) + "exec\n"),
              HasSubstr(std::string("+QUEUED\r\n") + kTooManyReports + "-EXECABORT"));
  EXPECT_EQ(Ask(connection, Encoded({"config", "get", std::string(1025, '?')})),
            kv::redis::kPatternTooLong);
  EXPECT_THAT(Ask(connection, "config get" + Repeated(" ?", 1025) + "\n"), HasSubstr("at most"));
}

TEST_F(RedisChannelsTest, MessagesWaitWhileTheNodeCannotConfirmPermissions) {
  const Connection subscriber = Subscribed({"subscribe", "c"});
  LoseCertainty();
  EXPECT_EQ(Wait(subscriber, 2), std::nullopt);
  ReceiveFromPeer("1");
  world_.RunFor(3s);
  EXPECT_EQ(ReadReplies(subscriber), "");
  guard_.Confirm(clock_.Now());
  const Connection late = Subscribed({"psubscribe", "c"});
  EXPECT_EQ(ReadReplies(subscriber), Encoded({"message", "c", "1"}));
  Ask(late, "punsubscribe\n");

  LoseCertainty();
  ReceiveFromPeer("2");
  guard_.Confirm(clock_.Now());
  world_.RunFor(100ms);
  EXPECT_EQ(ReadReplies(subscriber), Encoded({"message", "c", "2"}));
  EXPECT_EQ(gateway_.budget().used(), 0U);
}

TEST_F(RedisChannelsTest, AMessageThatWaitsTooLongDisconnects) {
  const Connection subscriber = Subscribed({"subscribe", "c"});
  LoseCertainty();
  ReceiveFromPeer("1");
  world_.RunFor(11s);
  EXPECT_THAT(subscriber->disconnect_reason(), Optional(HasSubstr("cannot confirm")));
  EXPECT_EQ(subscriber->output(), "");
}

TEST_F(RedisChannelsTest, AMessageThatHasWaitedNeedsThePermissionOfTheConfirmedPolicy) {
  const Connection subscriber = Subscribed({"subscribe", "c"});
  LoseCertainty();
  ReceiveFromPeer("1");
  Policy revoking = Policy::Of(stored_);
  revoking.tokens.clear();
  guard_.Adopt(revoking);
  guard_.Confirm(clock_.Now());
  world_.RunFor(100ms);
  EXPECT_THAT(subscriber->disconnect_reason(), Optional(HasSubstr("lost its login")));
  EXPECT_EQ(subscriber->output(), "");
}

}  // namespace
}  // namespace flotilla::server::redis
