// What people and programs read: HTTP pages and log lines.
#include <fcntl.h>
#include <unistd.h>

#include <future>
#include <string>
#include <utility>

#include "base/posix/posix_executor.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "nlohmann/json.hpp"
#include "server/network/http/health_pages.h"
#include "server/network/http/metrics_page.h"
#include "server/network/http/status_board.h"
#include "server/process/logging/json_logger.h"
#include "tests/server/fake_node.h"

namespace flotilla::server {
namespace {

using std::chrono::seconds;
using testing::HasSubstr;

class ManualClock : public Clock {
 public:
  MonoTime Now() const override { return MonoTime(Duration(now_.load())); }
  WallTime WallNow() const override { return WallTime(Duration(now_.load())); }
  void Advance(Duration duration) { now_ += duration.count(); }

 private:
  std::atomic<int64_t> now_ = Duration(seconds(1)).count();
};

// Runs at once what is posted, and never a timer.
class InlineExecutor : public Executor {
 public:
  void Post(Task task) override { task(); }
  TimerId PostAt(MonoTime, Task) override { return 1; }
  void Cancel(TimerId) override {}
};

class PagesTest : public testing::Test {
 protected:
  PagesTest() {
    node_.status.phase = node::NodePhase::kServing;
    node_.status.replicas.resize(1);
    node_.status.replicas[0].shard = ShardId(1);
  }

  ManualClock clock_;
  FakeNode node_;
  InlineExecutor executor_;
  std::vector<bool> announced_;
  StatusBoard board_{node_, executor_, clock_, [this](bool ready) { announced_.push_back(ready); }};
};

TEST_F(PagesTest, AWellNodeIsAliveAndReady) {
  board_.Start();
  EXPECT_EQ(ReadyPage(board_, {}).body, "ok\n");
  EXPECT_EQ(ReadyPage(board_, {.verbose = true}).body,
            "[+]executor ok\n[+]cluster ok\n[+]disk ok\n[+]linearizable_read ok\nok\n");
  EXPECT_EQ(LivePage(board_, {}).status, 200);
  EXPECT_THAT(announced_, testing::ElementsAre(true));
}

TEST_F(PagesTest, ANodeThatIsOnlyStartingIsAliveButNotReady) {
  EXPECT_EQ(LivePage(board_, {}).status, 200);
  EXPECT_EQ(ReadyPage(board_, {}).status, 503);
}

TEST_F(PagesTest, TheFirstReportDoesNotMakeANodeReadyForAMoment) {
  node_.ready = false;
  for (int start = 0; start < 200; ++start) {
    StatusBoard board(node_, executor_, clock_, [](bool) {});
    std::promise<void> is_polling;
    auto best_status = std::async(std::launch::async, [&] {
      is_polling.set_value();
      int status = 503;
      while (status == 503 && board.Latest() == nullptr) status = ReadyPage(board, {}).status;
      return status;
    });
    is_polling.get_future().wait();
    board.Start();
    ASSERT_EQ(best_status.get(), 503) << "in start " << start;
  }
}

TEST_F(PagesTest, ARolloutWaitsUntilEachReplicaHasCaughtUpOnce) {
  const auto status_if_behind = [this](bool in_shard, bool in_metadata) {
    node_.status.replicas[0].is_behind = in_shard;
    node_.status.metadata.replica.emplace().is_behind = in_metadata;
    board_.Start();
    EXPECT_EQ(ReadyPage(board_, {}).status, 200);
    return ReadyPage(board_, {.values = {{"caught_up", ""}}}).status;
  };
  EXPECT_EQ(status_if_behind(true, true), 503);
  EXPECT_EQ(status_if_behind(false, true), 503);
  EXPECT_EQ(status_if_behind(true, false), 200);
  EXPECT_EQ(status_if_behind(true, true), 200);
}

TEST_F(PagesTest, AReplicaThatCannotCatchUpHoldsUpOnlyARolloutAndOnlyBriefly) {
  const HttpQuery caught_up{.values = {{"caught_up", ""}}};
  node_.status.replicas[0].failed = true;
  node_.status.metadata.replica.emplace().is_behind = true;
  board_.Start();
  EXPECT_EQ(ReadyPage(board_, {}).status, 200);
  EXPECT_THAT(ReadyPage(board_, caught_up).body, HasSubstr("still behind: 2"));
  clock_.Advance(StatusBoard::kStuckAfter);
  board_.Start();
  EXPECT_EQ(ReadyPage(board_, caught_up).status, 200);
}

TEST_F(PagesTest, ARolloutWaitsForAReplicaThatFollowsALeaderHoweverLongItTakes) {
  node_.status.replicas[0].is_behind = true;
  for (const uint64_t leader : {2, 2, 2, 0, 3}) {
    node_.status.replicas[0].raft.leader.node = NodeId(leader);
    board_.Start();
    EXPECT_EQ(ReadyPage(board_, {.values = {{"caught_up", ""}}}).status, 503);
    clock_.Advance(StatusBoard::kStuckAfter / 2);
  }
}

TEST_F(PagesTest, ANodeWithAHungDiskIsAliveButNotReady) {
  node_.status.disk.condition = node::DiskCondition::kHung;
  board_.Start();
  EXPECT_EQ(LivePage(board_, {}).status, 200);
  EXPECT_THAT(ReadyPage(board_, {}).body, HasSubstr("[-]disk failed: the disk is hung\n"));
}

TEST_F(PagesTest, EveryWeaknessIsNamed) {
  node_.ready = false;
  node_.status.phase = node::NodePhase::kJoining;
  node_.status.detail = "waits for node 2";
  node_.status.log.disk_full = true;
  node_.status.replicas[0].failed = true;
  node_.status.replicas[0].failure = "checksum mismatch";
  board_.Start();
  const HttpReply page = ReadyPage(board_, {});
  EXPECT_EQ(page.status, 503);
  EXPECT_THAT(page.body, HasSubstr("[-]cluster failed: joining: waits for node 2\n"));
  EXPECT_THAT(page.body, HasSubstr("[-]disk failed"));
  EXPECT_THAT(page.body, HasSubstr("[-]replica failed: checksum mismatch\n"));
  EXPECT_THAT(page.body, HasSubstr("[-]linearizable_read failed"));
  EXPECT_EQ(ReadyPage(board_, {.verbose = true, .verdict_only = true}).body, "not ready\n");
}

TEST_F(PagesTest, OnlyTheMissingVotersAreNamed) {
  node_.ready = false;
  node_.status.self.node = NodeId(1);
  for (const uint64_t id : {1, 2, 3, 4}) {
    node_.status.peers.push_back({.node = NodeId(id), .peer_address = "n" + std::to_string(id)});
    if (id < 4) node_.status.replicas[0].raft.configuration.voters.push_back({.node = NodeId(id)});
  }
  node_.status.connected = {NodeId(2)};
  NullLogger logger;
  board_.LogWaits(logger, [](NodeId) { return "refused"; });
  board_.Start();
  EXPECT_THAT(ReadyPage(board_, {}).body,
              HasSubstr("waiting for a quorum; cannot reach node 3 at n3 (refused)\ntry: start"));
}

TEST_F(PagesTest, UnconfirmedUsersAreNotBlamedOnALeader) {
  node_.status.replicas[0].raft.leader.node = NodeId(1);
  board_.Require([] { return false; });
  board_.Start();
  EXPECT_THAT(ReadyPage(board_, {}).body, HasSubstr("cannot read the current users"));
}

class CountingLogger : public NullLogger {
 public:
  bool Enabled(LogLevel) const override { return true; }
  void Write(LogLevel, std::string_view, std::initializer_list<LogField>) override { ++lines; }

  int lines = 0;
};

TEST(WaitLog, LogsOnlyAWaitThatLastsAndRepeatsItSlowly) {
  CountingLogger logger;
  WaitLog log(logger);
  MonoTime now;
  const auto lines_during = [&](const Wait& wait, int duration) {
    for (int i = 0; i < duration; ++i) log.Update(wait, now += seconds(1));
    return std::exchange(logger.lines, 0);
  };
  EXPECT_EQ(lines_during({"election", "wait"}, 2), 0);
  EXPECT_EQ(lines_during({}, 100), 0);
  EXPECT_EQ(lines_during({"node 2", "start it"}, 70), 3);
  EXPECT_EQ(lines_during({"node 3", "start it"}, 1), 1);
  EXPECT_EQ(lines_during({"node 2", "start it"}, 2), 0);
}

TEST_F(PagesTest, AHungExecutorIsFoundOutWithoutIt) {
  board_.Start();
  clock_.Advance(seconds(3));
  EXPECT_THAT(ReadyPage(board_, {}).body,
              HasSubstr("[-]executor failed: it has been unresponsive"));
  EXPECT_EQ(LivePage(board_, {}).status, 200);
  clock_.Advance(seconds(8));
  EXPECT_EQ(LivePage(board_, {}).status, 503);
}

TEST_F(PagesTest, AStoppingNodeIsNotReadyForGood) {
  board_.Start();
  board_.Stop();
  EXPECT_EQ(ReadyPage(board_, {}).status, 503);
  EXPECT_THAT(announced_, testing::ElementsAre(true, false));
}

TEST_F(PagesTest, MetricsShowEveryReplica) {
  node_.status.replicas.resize(2);
  node_.status.replicas[1].shard = ShardId(2);
  node_.status.replicas[1].raft.term = Term(7);
  node_.status.metadata.map_version = 9;
  node_.status.metadata.under_way.resize(2);
  board_.Start();
  MetricsRegistry registry;
  registry.AddCounter("flotilla_test_total", "For the test.").Add(3);
  const std::string page = MetricsPage(registry, board_, LogWriter(STDERR_FILENO));
  EXPECT_THAT(page, HasSubstr("flotilla_test_total 3\n"));
  EXPECT_THAT(page, HasSubstr("flotilla_raft_term{shard=\"1\"} 0\n"));
  EXPECT_THAT(page, HasSubstr("flotilla_raft_term{shard=\"2\"} 7\n"));
  EXPECT_THAT(page, HasSubstr("flotilla_directory_map_version 9\n"));
  EXPECT_THAT(page, HasSubstr("flotilla_directory_steps 2\n"));
  EXPECT_THAT(page, HasSubstr("process_open_fds "));
}

class JsonLoggerTest : public testing::Test {
 protected:
  JsonLoggerTest() { EXPECT_EQ(::pipe(pipe_), 0); }
  ~JsonLoggerTest() override {
    ::close(pipe_[0]);
    ::close(pipe_[1]);
  }

  nlohmann::json ReadLine() {
    std::string line(10'000, '\0');
    line.resize(::read(pipe_[0], line.data(), line.size()));
    EXPECT_TRUE(line.ends_with("}\n"));
    return nlohmann::json::parse(line);
  }

  int pipe_[2] = {-1, -1};
  ManualClock clock_;
};

TEST_F(JsonLoggerTest, WritesAllKindsOfFields) {
  JsonLogger logger(clock_, NodeId(3), LogLevel::kInfo, pipe_[1]);
  logger.Warning("it_happened", {{"count", -5},
                                 {"big", uint64_t{1} << 63},
                                 {"yes", true},
                                 {"ratio", 0.5},
                                 {"text", "a \"quoted\"\nline"},
                                 {"shard", ShardId(9)}});
  const nlohmann::json line = ReadLine();
  EXPECT_EQ(line["ts"], "1970-01-01T00:00:01.000000Z");
  EXPECT_EQ(line["level"], "warning");
  EXPECT_EQ(line["node"], 3);
  EXPECT_EQ(line["event"], "it_happened");
  EXPECT_EQ(line["count"], -5);
  EXPECT_EQ(line["big"], uint64_t{1} << 63);
  EXPECT_EQ(line["yes"], true);
  EXPECT_EQ(line["text"], "a \"quoted\"\nline");
  EXPECT_EQ(line["shard"], 9);
}

TEST_F(JsonLoggerTest, StaysValidJsonWhateverBytesItIsGiven) {
  JsonLogger logger(clock_, NodeId(1), LogLevel::kInfo, pipe_[1]);
  logger.Info("bytes", {{"key", std::string("\xff\xfe\x00key\xc3", 7)},
                        {"ratio", std::numeric_limits<double>::infinity()}});
  const nlohmann::json line = ReadLine();
  EXPECT_THAT(line["key"].get<std::string>(), HasSubstr("key"));
  EXPECT_TRUE(line["ratio"].is_null());
}

TEST_F(JsonLoggerTest, LimitsEachPeersRepeatedLinesAndCountsTheRest) {
  JsonLogger logger(clock_, NodeId(1), LogLevel::kInfo, pipe_[1]);
  const auto fail = [&](const std::string& address) {
    logger.Warning("handshake_failed", {{"address", address}});
  };
  for (uint64_t i = 0; i < RepeatedEvents::kLinesPerPeriod; ++i) {
    fail("noisy:" + std::to_string(i));
    EXPECT_EQ(ReadLine()["left_out"], 0);
  }
  for (int i = 0; i < 500; ++i) fail("noisy:" + std::to_string(i));
  fail("quiet:1");
  EXPECT_EQ(ReadLine()["address"], "quiet:1");
  clock_.Advance(RepeatedEvents::kPeriod);
  fail("noisy:1");
  EXPECT_EQ(ReadLine()["left_out"], 500);
}

TEST(RepeatedEvents, ManyHostsShareOneLimit) {
  RepeatedEvents events;
  size_t lines = 0;
  for (int host = 0; host < 5000; ++host) {
    const std::string address = std::to_string(host) + ":1";
    lines += events.Admit("handshake_failed", {{"address", address}}, {}).has_value() ? 1 : 0;
  }
  EXPECT_EQ(lines, RepeatedEvents::kLimitsMax + RepeatedEvents::kLinesPerPeriod);
}

TEST_F(JsonLoggerTest, LeavesOutWhatIsBelowItsLevel) {
  JsonLogger logger(clock_, NodeId(1), LogLevel::kWarning, pipe_[1]);
  logger.Info("quiet");
  logger.Error("loud");
  EXPECT_EQ(ReadLine()["event"], "loud");
}

}  // namespace
}  // namespace flotilla::server
