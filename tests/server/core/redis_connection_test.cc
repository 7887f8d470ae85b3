// What a Redis connection may cost: its memory, and its time without a login or without progress.
#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include "flotilla/internal/v1/access_policy.pb.h"
#include "server/core/access/policy_changes.h"
#include "tests/server/core/redis_fixture.h"

namespace flotilla::server::redis {
namespace {

using testing::EndsWith;
using testing::HasSubstr;
using testing::Optional;
using testing::StartsWith;

class RedisConnectionTest : public RedisFixture {
 protected:
  explicit RedisConnectionTest(size_t answer_bytes = kAnswerBytes, bool knows_policy = true)
      : RedisFixture(answer_bytes) {
    if (knows_policy) guard_.Adopt(Policy::Of(stored_));
  }

  // Returns the login of a new administrator.
  std::string EnableUsers() {
    std::string token;
    for (const auto change :
         {v1::ACCESS_CHANGE_ADD_USER, v1::ACCESS_CHANGE_CREATE_TOKEN, v1::ACCESS_CHANGE_ENABLE}) {
      v1::ChangeAccessRequest request;
      request.set_change(change);
      request.set_user("root");
      request.add_roles("admin");
      request.set_token_ttl_ms(3'600'000);
      v1::ChangeAccessResponse response;
      EXPECT_EQ(
          ApplyChange(request, {.caller = "root", .now = clock_.WallNow()}, stored_, response),
          absl::OkStatus());
      token += response.token_secret();
    }
    guard_.Adopt(Policy::Of(stored_));
    guard_.Confirm(clock_.Now());
    return Encoded({"auth", token});
  }

  StoredPolicy stored_;
};

TEST_F(RedisConnectionTest, ALargeCommandBeforeTheLoginEndsTheConnection) {
  EnableUsers();
  for (const std::string& start : Words{"*11\r\n", "*2\r\n$16385\r\n", std::string(5000, 'a')}) {
    const Connection connection = Connect();
    EXPECT_THAT(Ask(connection, start), StartsWith("-ERR Protocol error: unauthenticated"));
    EXPECT_TRUE(connection->quits());
  }
}

TEST_F(RedisConnectionTest, NeitherCommandsNorRepliesPileUpBeforeTheLogin) {
  EnableUsers();
  const Connection connection = Connect();
  const std::string command = Encoded(Words(10, std::string(16 << 10, 'a')));
  Send(connection, std::string_view(command).substr(0, command.size() - 2));
  EXPECT_EQ(input_.used(), 0U);
  EXPECT_THAT(Ask(connection, "\r\n"), StartsWith("-NOAUTH"));
  EXPECT_FALSE(Send(connection, Repeated("ping\n", 2000)).empty());
  EXPECT_EQ(input_.used(), 0U);
  EXPECT_LT(gateway_.budget().used(), 8U << 10);
}

TEST_F(RedisConnectionTest, ALargeCommandMayFollowTheLoginAtOnceAndUntilReset) {
  const Connection connection = Connect();
  const std::string large = Encoded({"set", "k", std::string(100'000, 'v')});
  EXPECT_EQ(Ask(connection, EnableUsers() + large + "reset\n" + large),
            "+OK\r\n+OK\r\n+RESET\r\n-ERR Protocol error: unauthenticated bulk length\r\n");
}

TEST_F(RedisConnectionTest, OnlyAConnectionWithoutAValidLoginTimesOut) {
  const Connection anonymous = Connect();
  const Connection pooled = Connect();
  EXPECT_EQ(Wait(anonymous, 100), std::nullopt) << "access control is off";
  EXPECT_EQ(Ask(pooled, EnableUsers()), kOk);
  EXPECT_EQ(Wait(anonymous, RedisConnection::kLoginSeconds), std::nullopt);
  EXPECT_THAT(Ask(anonymous, "ping\n"), StartsWith("-NOAUTH"));
  EXPECT_THAT(Wait(anonymous, 1), Optional(StartsWith("-NOAUTH no login")));
  EXPECT_EQ(Wait(pooled, 100), std::nullopt);
  world_.RunFor(std::chrono::hours(2));
  EXPECT_THAT(Wait(pooled, 100), Optional(StartsWith("-NOAUTH"))) << "the token has expired";
}

TEST_F(RedisConnectionTest, NoCommandReachesTheNodeOnceItsTokenIsRevoked) {
  const std::string login = EnableUsers();
  Policy revoking = Policy::Of(stored_);
  revoking.tokens.clear();
  node_.on_read = [this](const node::ReadRequest&, node::ReadDone done) {
    EXPECT_FALSE(guard_.policy().tokens.empty());
    done({.result = {.rows = {kv::Row{.value = "v"}}}});
  };
  std::vector<std::string> replies;
  for (int turns = 0; turns < 6; ++turns) {
    guard_.Adopt(Policy::Of(stored_));
    const Connection connection = Connect();
    ASSERT_EQ(Ask(connection, login), kOk);
    Task revoke = [&] { guard_.Adopt(revoking); };
    for (int i = 0; i < turns; ++i) {
      revoke = [this, later = std::move(revoke)]() mutable { executor_.Post(std::move(later)); };
    }
    executor_.Post(std::move(revoke));
    replies.push_back(Ask(connection, "get k\n"));
  }
  EXPECT_THAT(replies.front(), StartsWith("-NOAUTH"));
  EXPECT_EQ(replies.back(), Bulk("v"));
}

TEST_F(RedisConnectionTest, AWriteOfSeveralPartsDoesNotStartUnderAnUnconfirmedPolicy) {
  const Connection connection = Connect();
  ASSERT_EQ(Ask(connection, EnableUsers()), kOk);
  guard_.Confirm(clock_.Now() - std::chrono::hours(2));
  for (const char* command :
       {"mset a 1 b 2\n", "del a b\n", "flushall\n", "eval return 1 a\n", "copy a b\n"}) {
    EXPECT_THAT(Ask(connection, command), HasSubstr("cannot confirm")) << command;
  }
}

TEST_F(RedisConnectionTest, ARefusedExecOrDiscardEndsTheTransaction) {
  const Connection connection = Connect();
  const std::string login = EnableUsers();
  for (const char* end : {"exec\n", "discard\n"}) {
    EXPECT_EQ(Ask(connection, login + "multi\n"), "+OK\r\n+OK\r\n");
    Policy revoking = Policy::Of(stored_);
    revoking.tokens.clear();
    guard_.Adopt(revoking);
    EXPECT_THAT(Ask(connection, end), StartsWith("-NOAUTH"));
    guard_.Adopt(Policy::Of(stored_));
    EXPECT_EQ(Ask(connection, "get k\n"), Bulk(value_));
  }
}

TEST_F(RedisConnectionTest, ARefusedWatchAbortsTheNextTransaction) {
  EXPECT_THAT(Ask(Connect(), "watch k\n" + EnableUsers() + "multi\nincr k\nexec\n"),
              EndsWith("+QUEUED\r\n*-1\r\n"));
}

class RedisConnectionOfAJoiningNodeTest : public RedisConnectionTest {
 protected:
  RedisConnectionOfAJoiningNodeTest() : RedisConnectionTest(kAnswerBytes, /*knows_policy=*/false) {}
};

TEST_F(RedisConnectionOfAJoiningNodeTest, ACertifiedUserStartsNoWriteOfSeveralParts) {
  const Connection connection = Connect();
  connection->SetCertifiedUser("ada", WallTime::max());
  EXPECT_THAT(Ask(connection, "mset a 1 b 2\n"), HasSubstr("cannot confirm"));
}

TEST_F(RedisConnectionTest, AHandshakeTimesOutAlsoWithoutUsers) {
  const Connection connection = Connect();
  for (int i = 0; i < RedisConnection::kLoginSeconds; ++i)
    EXPECT_EQ(connection->Tick(/*awaits_handshake=*/true), std::nullopt);
  EXPECT_THAT(connection->Tick(/*awaits_handshake=*/true), Optional(HasSubstr("handshake")));
}

TEST_F(RedisConnectionTest, InputCountsUntilItIsAnswered) {
  const Connection connection = Connect();
  const std::string set = Encoded({"set", "k", std::string(100'000, 'v')});
  Words watch = {"watch"};
  for (int i = 0; i < 30; ++i) watch.push_back("{k}" + std::string(4000, 'k') + std::to_string(i));
  node_.on_read = [](const node::ReadRequest&, node::ReadDone done) {
    node::ReadReply reply;
    reply.result.rows.resize(30);
    done(std::move(reply));
  };
  commit_time_ = std::chrono::milliseconds(100);
  for (const auto& [begin, end] :
       std::vector<std::pair<std::string, std::string>>{{set.substr(0, 1000), set.substr(1000)},
                                                        {set, "ping\n"},
                                                        {"multi\n" + set, "discard\n"},
                                                        {"multi\n" + set + "exec\n", "ping\n"},
                                                        {Encoded(watch), "unwatch\n"}}) {
    Send(connection, begin);
    EXPECT_GT(input_.used(), 80'000U) << begin.substr(0, 20);
    Ask(connection, end);
    EXPECT_EQ(input_.used(), 0U) << begin.substr(0, 20);
  }
}

TEST_F(RedisConnectionTest, AFullInputBudgetRefusesOnlyLargeCommands) {
  InputReservation others(input_, InputShare::kLoggedIn);
  ASSERT_TRUE(others.Grow(kInputBytes));
  const Connection connection = Connect();
  const std::string large(10'000, 'v');
  EXPECT_EQ(Ask(connection, "incr k\n" + Encoded({"set", "k", large}) + "incr k\n"),
            std::string(":1\r\n") + kNoMemoryForInput + ":2\r\n");
  EXPECT_EQ(Ask(connection, "mget" + Repeated(" k", 40) + "\n"), kNoMemoryForInput);
  EXPECT_THAT(Ask(connection, "multi\n" + Repeated("incr k\n", 100) + "exec\n"),
              EndsWith("because of previous errors.\r\n"));
  EXPECT_THAT(Ask(connection, Encoded({"watch", large}) + "multi\nincr k\nexec\n"),
              EndsWith("*-1\r\n"));
  EXPECT_EQ(Ask(connection, "multi\nincr k\nexec\n"), "+OK\r\n+QUEUED\r\n*1\r\n:3\r\n");
}

TEST_F(RedisConnectionTest, StalledInputIsDroppedOnlyWhenOthersNeedItsMemory) {
  const Connection stalled = Connect();
  const Connection idle = Connect();
  Ask(idle, Encoded({"echo", std::string(100'000, 'v')}));
  Send(stalled, "*2\r\n$4\r\necho\r\n$500000\r\nabc");
  EXPECT_EQ(Wait(stalled, 100), std::nullopt);
  InputReservation others(input_, InputShare::kLoggedIn);
  ASSERT_TRUE(others.Grow(kInputBytes - input_.used()));
  EXPECT_EQ(Wait(idle, 100), std::nullopt);
  EXPECT_THAT(Wait(stalled, 1), Optional(HasSubstr("request.max-input-size")));
  stalled->Abort();
  EXPECT_EQ(input_.used(), others.bytes());
}

TEST_F(RedisConnectionTest, APipelineIsTakenWholeBeforeItsRepliesAreRead) {
  const Connection connection = Connect();
  const std::string pipeline = Repeated(Encoded({"get", std::string(200, 'k')}), 2500);
  EXPECT_TRUE(Send(connection, pipeline).empty());
  EXPECT_GT(input_.used(), 300'000U);
  EXPECT_EQ(Wait(connection, 100), std::nullopt);
  EXPECT_TRUE(ReadReplies(connection) == Repeated(Bulk(value_), 2500));
  EXPECT_EQ(input_.used() + gateway_.budget().used(), 0U);
}

TEST_F(RedisConnectionTest, APipelineBeyondTheBudgetEndsWithAnErrorBehindAllThatHasRun) {
  const Connection connection = Connect();
  const std::string pipeline = Repeated(Encoded({"get", std::string(500, 'k')}) + "incr n\n", 4000);
  const std::string_view rest = Send(connection, pipeline);
  EXPECT_EQ(Wait(connection, RedisConnection::kStallSeconds), std::nullopt);
  EXPECT_EQ(Send(connection, rest).size(), rest.size()) << "the client may yet read";
  EXPECT_EQ(Wait(connection, 1), std::nullopt);
  EXPECT_TRUE(Send(connection, rest).empty());
  const std::string replies = ReadReplies(connection);
  EXPECT_THAT(replies.substr(replies.rfind('-')), StartsWith("-ERR the pipeline is too long"));
  EXPECT_EQ(static_cast<uint64_t>(std::ranges::count(replies, ':')), increments_);
  EXPECT_TRUE(connection->quits());
}

TEST_F(RedisConnectionTest, LargeRepliesOfOneBatchWaitTheirTurn) {
  const Connection connection = Connect();
  // Small replies make the batches long.
  Ask(connection, Repeated("incr n\n", 500));
  value_.assign(100'000, 'v');
  for (const std::string format : {"get %\n", "mget % %b\n", "strlen k\n", "getex k\n"}) {
    std::string pipeline;
    for (int i = 0; i < 60; ++i) {
      for (const char c : format) pipeline += c == '%' ? std::to_string(i) : std::string(1, c);
    }
    const Reply one = format[0] == 'm' ? ArrayHead(2) + Repeated(Bulk(value_), 2) : Bulk(value_);
    EXPECT_TRUE(Ask(connection, pipeline) == Repeated(one, 60)) << format;
    EXPECT_LT(most_answer_bytes_, kAnswerBytes / 2) << format;
    Ask(connection, Repeated("incr n\n", 500));
  }
  EXPECT_EQ(gateway_.budget().used(), 0U);
}

TEST_F(RedisConnectionTest, PipelinedScriptsStartAFewAtATime) {
  const Connection connection = Connect();
  Ask(connection, Repeated("incr n\n", 500));
  const std::string script = Encoded({"eval_ro", "return string.rep('v', 100000)", "1", "k"});
  EXPECT_TRUE(Ask(connection, Repeated(script, 60)) ==
              Repeated(Bulk(std::string(100'000, 'v')), 60));
  EXPECT_LT(most_answer_bytes_, kAnswerBytes / 2);
}

TEST_F(RedisConnectionTest, AScriptKeepsTheKeyLimitWithWhichItArrived) {
  const Connection connection = Connect();
  connection->Receive(
      Encoded({"eval", "return redis.call('get', KEYS[1])", "1", std::string(5000, 'k')}));
  SharedLimits(service_.options.limits).Set({.max_key_bytes = 8192});
  EXPECT_THAT(ReadReplies(connection), HasSubstr("4096"));
}

TEST_F(RedisConnectionTest, AReadThatIsRepeatedRepeatsNoWriteBeforeIt) {
  const Connection connection = Connect();
  Ask(connection, Repeated("incr n\n", 500));
  value_.assign(100'000, 'v');
  std::string pipeline;
  for (int i = 0; i < 60; ++i)
    pipeline += Encoded({"incr", std::to_string(i)}) + Encoded({"get", std::to_string(i)});
  const std::string replies = Ask(connection, pipeline);
  EXPECT_EQ(std::ranges::count(replies, '$'), 60);
  EXPECT_EQ(increments_, 560U);
  EXPECT_LT(most_answer_bytes_, kAnswerBytes / 2);
}

TEST_F(RedisConnectionTest, ClientsThatNeverReadStayWithinTheBudgetAndAreDropped) {
  const std::string echo = Encoded({"echo", std::string(200'000, 'v')});
  value_.assign(200'000, 'v');
  std::vector<Connection> connections;
  for (int i = 0; i < 60; ++i)
    Send(connections.emplace_back(Connect()), i % 2 == 0 ? echo : "getex k\n");
  EXPECT_LT(gateway_.budget().used(), kAnswerBytes + 300'000);
  EXPECT_THAT(ReadReplies(connections[58]), StartsWith("-TRYAGAIN"));
  EXPECT_THAT(ReadReplies(connections[59]), StartsWith("-TRYAGAIN"));
  for (const Connection& connection : connections) {
    if (Wait(connection, RedisConnection::kStallSeconds + 1).has_value()) connection->Abort();
  }
  EXPECT_LE(gateway_.budget().used(), kAnswerBytes / 2);
  EXPECT_GT(gateway_.budget().used(), kAnswerBytes / 4) << "no more are dropped than needed";
}

TEST_F(RedisConnectionTest, AWriteWhoseReplyDoesNotFitIsNotAnsweredAsRefused) {
  const Connection connection = Connect();
  ASSERT_EQ(Ask(connection, "set k v\n"), kOk);
  node_.on_write = [](const node::WriteRequest&, node::WriteDone done) {
    node::WriteReply reply{.result = {.conditions_held = true}};
    reply.result.nested.assign(2, {.value = kv::redis::kReplyTooLarge});
    done(std::move(reply));
  };
  EXPECT_THAT(Ask(connection, "multi\nget k\ngetdel k\nexec\n"),
              HasSubstr(std::string(kv::redis::kReplyTooLarge) + "-UNKNOWN"));
}

TEST_F(RedisConnectionTest, TheFirstWriteSucceedsWhenEachCommitTakesSeconds) {
  commit_time_ = std::chrono::seconds(4);
  const Connection connection = Connect();
  EXPECT_EQ(Ask(connection, "set k v\n"), kOk);
  EXPECT_EQ(Ask(connection, "set k v\n"), kOk);
}

TEST_F(RedisConnectionTest, ALostOpeningOfASessionIsRepeatedAfterASecond) {
  lost_writes_ = 1;
  const MonoTime began = clock_.Now();
  EXPECT_EQ(Ask(Connect(), "set k v\n"), kOk);
  EXPECT_LT(clock_.Now() - began, std::chrono::milliseconds(1100));
  world_.RunFor(std::chrono::minutes(1));
}

TEST_F(RedisConnectionTest, ALostWriteWhoseSessionHasFilledUpHoldsUpNoOther) {
  const Connection connection = Connect();
  ASSERT_EQ(Ask(connection, "set k v\n"), kOk);
  lost_writes_ = 1;
  Send(connection, "set k lost\n");
  bool is_full = true;
  node_.on_write = [&, serve = std::move(node_.on_write)](node::WriteRequest request,
                                                          node::WriteDone done) mutable {
    const kv::Command command = kv::DecodeCommand(*request.command).value();
    is_full &= !std::holds_alternative<kv::OpenSession>(command.operation);
    if (!is_full) return serve(std::move(request), std::move(done));
    done({.error = node::ToReply({.code = kv::ResultCode::kWindowFull}).error});
  };
  const MonoTime began = clock_.Now();
  EXPECT_EQ(Ask(Connect(), "set k v\n"), kOk);
  EXPECT_LT(clock_.Now() - began, std::chrono::seconds(2));
  ReadReplies(connection);
}

TEST_F(RedisConnectionTest, AWriteWithoutASessionFailsNearItsDeadline) {
  commit_time_ = std::chrono::minutes(1);
  const MonoTime began = clock_.Now();
  EXPECT_THAT(Ask(Connect(), "set k v\n"), StartsWith("-CLUSTERDOWN"));
  EXPECT_LT(clock_.Now() - began, std::chrono::seconds(11));
}

TEST_F(RedisConnectionTest, ReadOnlyHasNoEffectOnceTheSlotMapMayListReplicas) {
  const auto has_stale_reads = [this](const Connection& connection, std::string_view before) {
    bool is_stale = false;
    node_.on_read = [&](const node::ReadRequest& request, node::ReadDone done) {
      is_stale = request.level == node::ReadLevel::kStale;
      done({});
    };
    world_.RunFor(std::chrono::seconds(1));
    EXPECT_THAT(Ask(connection, std::string(before) + "get k\n"), EndsWith("$-1\r\n"));
    return is_stale;
  };
  const Connection early = Connect();
  EXPECT_TRUE(has_stale_reads(early, "readonly\n"));
  node_.status.metadata.nodes.push_back({.node = NodeId(2), .redis_address = "other:6173"});
  EXPECT_FALSE(has_stale_reads(early, ""));
  EXPECT_FALSE(has_stale_reads(Connect(), "readonly\n"));
  EXPECT_TRUE(has_stale_reads(Connect(), "client redirect on\nreadonly\n"));
  node_.status.metadata.nodes.clear();
  EXPECT_FALSE(has_stale_reads(early, "")) << "the client may have kept its map";
}

// The former leader may already redirect to this node, and clients follow MOVED without a pause.
TEST_F(RedisConnectionTest, ANewLeaderDoesNotRedirectToTheFormerOne) {
  node_.status.metadata.nodes.push_back({.node = NodeId(2), .redis_address = "other:6173"});
  node_.status.connected.push_back(NodeId(2));
  node_.shards[0].second.leader = NodeId(2);
  const Connection connection = Connect();
  EXPECT_EQ(Ask(connection, "client redirect on\nget g\n"), "+OK\r\n-MOVED 7233 other:6173\r\n");
  node_.shards[0].second.leader = NodeId(1);
  EXPECT_EQ(Ask(connection, "get g\n"), Bulk(value_));
}

// Every commit meets a conflict unless it names a reservation.
class RedisReservationTest : public RedisConnectionTest {
 protected:
  RedisReservationTest() {
    node_.on_write = [this](const node::WriteRequest& request, node::WriteDone done) {
      node::WriteReply reply;
      reply.result.session_token = kv::EncodeSessionToken({ShardId(1), LogIndex(7)});
      const kv::Operation step = kv::DecodeCommand(*request.command).value().operation;
      if (std::holds_alternative<kv::PrepareTxn>(step)) {
        reply.result.code = kv::ResultCode::kPrepared;
        reply.result.slot_range = sharding::SlotRange();
        events_ += "reserve ";
      } else if (const auto* begin = std::get_if<kv::BeginTxn>(&step)) {
        reply.result.conditions_held = begin->body.reservation.has_value();
        events_ += reply.result.conditions_held ? "commit " : "conflict ";
      } else if (std::holds_alternative<kv::FinishTxn>(step)) {
        events_ += "release ";
      }
      Answer(std::move(reply), std::move(done), std::chrono::milliseconds(10));
    };
    sequences_.before_work = [this] { events_ += "run "; };
  }

  std::string events_;
};

TEST_F(RedisReservationTest, AReadOnlyScriptAcrossSlotsRunsAfterItsReservation) {
  EXPECT_EQ(Ask(Connect(), Encoded({"eval_ro", "return 1", "2", "a", "b"})), Count(1));
  EXPECT_EQ(events_, "conflict reserve commit run ");
}

TEST_F(RedisReservationTest, AReadOnlyScriptInOneSlotRunsAfterItsReservation) {
  const Connection writer = Connect();
  Send(writer, Encoded({"eval", "return redis.call('incr', 'a')", "1", "a"}));
  // The reader queues behind the writer's last attempt, and inherits the need to reserve.
  for (int i = 0; i < 1000 && !events_.ends_with("commit "); ++i) RunBriefly();
  events_.clear();
  EXPECT_EQ(Ask(Connect(), Encoded({"eval_ro", "return 1", "1", "a"})), Count(1));
  EXPECT_EQ(events_, "reserve release run ");
}

TEST_F(RedisReservationTest, AScriptGivesUpItsReservationWhileItWaitsForAnotherKey) {
  node_.on_read = [this, reads = 0](const node::ReadRequest&, node::ReadDone done) mutable {
    // The second run finds another name in the declared key, and that key never arrives.
    if (++reads > 3) return;
    const kv::Row row{.value = kv::redis::EncodeCopy({.value = {char(reads)}, .version = 1})};
    Answer(node::ReadReply{.result = {.rows = {row}}}, std::move(done), Duration(0));
  };
  const Connection connection = Connect();
  Send(connection, Encoded({"eval", "redis.call('del', redis.call('get', 'a'))", "1", "a"}));
  world_.RunFor(std::chrono::milliseconds(300));
  EXPECT_THAT(events_, EndsWith("conflict reserve run release "));
  EXPECT_EQ(Ask(Connect(), Encoded({"eval", "return 1", "0"})), Count(1));
  EXPECT_EQ(Ask(Connect(), "script kill\n"), kOk);
  EXPECT_THAT(ReadReplies(connection), HasSubstr("SCRIPT KILL"));
}

class RedisReplyLimitTest : public RedisConnectionTest {
 protected:
  RedisReplyLimitTest() : RedisConnectionTest(/*answer_bytes=*/256 << 20) {}
};

TEST_F(RedisReplyLimitTest, HoldsForAllSlotsOfACommandTogether) {
  value_.assign(1'000'000, 'v');
  const Connection connection = Connect();
  Words words = {"mget"};
  while (words.size() <= 10) words.push_back(std::to_string(words.size()));
  EXPECT_THAT(Ask(connection, Encoded(words)).substr(0, 5), StartsWith("*10\r\n"));
  while (words.size() <= 40) words.push_back(std::to_string(words.size()));
  EXPECT_EQ(Ask(connection, Encoded(words) + "ping\n").substr(0, 100),
            std::string(kv::redis::kReplyTooLarge) + "+PONG\r\n");
  EXPECT_LT(most_answer_bytes_, 11U << 20);
  EXPECT_EQ(gateway_.budget().used(), 0U);
}

}  // namespace
}  // namespace flotilla::server::redis
