// Whole nodes that lose their majority, are recovered from their disks, and run again.
#include "node/recovery/offline_recovery.h"

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/status_macros.h"
#include "kv/metadata/metadata.h"
#include "node/recovery/log_time_bound.h"
#include "node/recovery/offline_log.h"
#include "tests/node/node_rig.h"
#include "tests/support/slot_halves.h"
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

using Fate = ShardPlan::Fate;
using Ids = std::vector<uint64_t>;
using std::chrono::seconds;
using tests::Lower;
using tests::Upper;

constexpr ShardId kLostShard(1);

// One run of the tool on the disks of stopped machines.
class Tool {
 public:
  Tool(NodeRig& rig, const Ids& machines, std::vector<NodeSurvey> surveys = {})
      : random_(rig.machine(machines.front()).disk().calls()) {
    std::vector<DirPlace> places;
    for (const uint64_t id : machines) {
      simulation::SimMachine& machine = rig.machine(id);
      engines_.emplace_back(
          storage::MapEngineOptions{},
          storage::MapEngineWorld{.disk = machine.disk(), .on_fatal = [](const absl::Status&) {}},
          Random(id));
      places.push_back({"/data", machine.disk(), machine.clock(), engines_.back(), pool_, random_});
    }
    recovery_ = OfflineRecovery::Prepare(places, std::move(surveys), [](const std::string&) {});
  }

  const OfflineRecovery* operator->() const { return &recovery_.value(); }
  absl::Status Apply() { return recovery_.ok() ? recovery_->Apply() : recovery_.status(); }

 private:
  Random random_;
  DeferredBackgroundPool pool_;
  std::deque<storage::MapEngineSource> engines_;
  absl::StatusOr<OfflineRecovery> recovery_;
};

// The log of a stopped machine.
class StoppedMachine {
 public:
  StoppedMachine(NodeRig& rig, uint64_t id)
      : machine_(rig.machine(id)),
        random_(machine_.disk().calls()),
        engines_({}, {.disk = machine_.disk()}, Random(id)),
        dir_(
            StoppedDir::Open({"/data", machine_.disk(), machine_.clock(), engines_, pool_, random_})
                .value()) {}

  StoppedDir& dir() { return *dir_; }
  const storage::RecoveredGroup& Group(ShardId shard) const { return *dir_->Find(shard); }
  void Append(ShardId shard, const storage::LogRecord& record) {
    EXPECT_TRUE(AppendOffline(dir_->LogOptions(), machine_.disk(), machine_.clock(), random_,
                              {{shard, record}})
                    .ok());
  }

 private:
  simulation::SimMachine& machine_;
  Random random_;
  DeferredBackgroundPool pool_;
  storage::MapEngineSource engines_;
  const std::unique_ptr<StoppedDir> dir_;
};

void Wait(NodeRig& rig, Duration time) {
  rig.RunUntil([] { return false; }, time);
}

void StartAndAwait(NodeRig& rig, const Ids& machines) {
  for (const uint64_t id : machines) rig.Start(id);
  for (const uint64_t id : machines) {
    ASSERT_TRUE(rig.RunUntil([&] { return rig.node(id)->Ready(); })) << id;
  }
}

void PowerOffAll(NodeRig& rig, uint64_t machines = 3) {
  for (uint64_t id = 1; id <= machines; ++id) {
    if (rig.running(id)) rig.PowerOff(id);
  }
}

raft::RaftStatus RaftOf(NodeRig& rig, uint64_t id) {
  return rig.node(id)->Status().replicas.at(0).raft;
}

std::map<std::string, std::string> FilesOf(simulation::SimDisk& disk) {
  std::map<std::string, std::string> files;
  for (const std::string& path : disk.FilesBelow("/data")) files[path] = disk.Peek(path);
  return files;
}

// Leaves a leader whose log ends with a split that no other node has. Returns its machine.
uint64_t LoseMajorityAtASplit(NodeRig& rig) {
  StartAndAwait(rig, {1, 2, 3});
  const uint64_t leader = rig.LeaderOf();
  EXPECT_TRUE(rig.Put(leader, Lower(), "low").error.ok());
  EXPECT_TRUE(rig.Put(leader, Upper(), "high").error.ok());
  const LogIndex before = RaftOf(rig, leader).last_index;
  rig.node(leader)->SplitShard(kLostShard,
                               {.child = ShardId(100), .at = tests::kMiddle, .shard_version = 1},
                               [](const absl::Status&) {});
  EXPECT_TRUE(rig.RunUntil([&] { return RaftOf(rig, leader).last_index > before; }));
  for (const uint64_t id : {1, 2, 3}) {
    if (id != leader) rig.PowerOff(id);
  }
  EXPECT_TRUE(rig.RunUntil([&] { return RaftOf(rig, leader).durable > before; }));
  rig.PowerOff(leader);
  return leader;
}

TEST(OfflineRecovery, TheReportChangesNoFile) {
  NodeRig rig(1);
  const uint64_t survivor = LoseMajorityAtASplit(rig);
  const auto before = FilesOf(rig.machine(survivor).disk());
  EXPECT_EQ(Tool(rig, {survivor})->plan().Count(Fate::kRevived), 3);
  EXPECT_TRUE(FilesOf(rig.machine(survivor).disk()) == before);
}

TEST(OfflineRecovery, WhatTheLostNodesHandedOutIsNeverHandedOutAgain) {
  NodeRig rig(2);
  StartAndAwait(rig, {1, 2, 3});
  const uint64_t kept_version = rig.Put(1, "kept", "v").result.version;
  const std::string token = rig.Write(1, {.operation = kv::OpenSession{}}).result.session_token;
  kv::Command once = IncrementCommand("count", 1);
  once.identity = {.session = kv::DecodeSessionToken(token).value(), .sequence = 1};
  ASSERT_TRUE(rig.Write(1, once).error.ok());
  ASSERT_TRUE(rig.RunUntil([&] { return rig.Converged(); }));
  rig.PowerOff(1);
  Wait(rig, seconds(3));
  const uint64_t lost_version = rig.Put(2, "lost", "v").result.version;
  ASSERT_GT(lost_version, kept_version);
  const LogIndex lost_index = RaftOf(rig, 2).last_index;
  PowerOffAll(rig);

  ASSERT_TRUE(Tool(rig, {1}).Apply().ok());
  StartAndAwait(rig, {1});
  EXPECT_GT(RaftOf(rig, 1).first_index, lost_index);
  EXPECT_EQ(rig.Get(1, "lost"), std::nullopt);
  EXPECT_EQ(rig.Read(1, {.operation = kv::Get{"kept"}}).result.rows.at(0)->version, kept_version);
  EXPECT_GT(rig.Put(1, "new", "v").result.version, lost_version);
  EXPECT_TRUE(rig.Write(1, once).result.replayed);
  EXPECT_EQ(rig.Get(1, "count"), "1");
}

// Leaves a home leader whose log ends with the begin of this transaction. Returns its machine.
uint64_t LoseMajorityAtABegin(NodeRig& rig, const kv::Command& begin) {
  StartAndAwait(rig, {1, 2, 3});
  const uint64_t leader = rig.LeaderOf();
  rig.node(leader)->SplitShard(kLostShard,
                               {.child = ShardId(100), .at = tests::kMiddle, .shard_version = 1},
                               [](const absl::Status&) {});
  Wait(rig, seconds(3));
  const LogIndex before = RaftOf(rig, leader).last_index;
  for (const uint64_t id : {1, 2, 3}) {
    if (id != leader) rig.PowerOff(id);
  }
  EXPECT_FALSE(rig.Write(leader, begin, std::chrono::milliseconds(100)).error.ok());
  EXPECT_GT(RaftOf(rig, leader).durable, before);
  rig.PowerOff(leader);
  return leader;
}

TEST(OfflineRecovery, AnOpenTransactionIsListedAndThenEnded) {
  NodeRig rig(1);
  const kv::Command begin{.operation = kv::BeginTxn{{.operations = {kv::Append{Lower(), "a"},
                                                                    kv::Append{Upper(), "a"}}}}};
  const uint64_t survivor = LoseMajorityAtABegin(rig, begin);
  OpenTxn open;
  {
    Tool tool(rig, {survivor});
    EXPECT_TRUE(tool->plan().MayTearTxns());
    ASSERT_TRUE(tool.Apply().ok());
    ASSERT_EQ(tool->open_txns().size(), 1);
    open = tool->open_txns().front();
  }
  EXPECT_EQ(open.shard, kLostShard);
  EXPECT_EQ(open.outcome, OpenTxn::Outcome::kAbort);
  EXPECT_EQ(open.keys, std::vector{Lower()});

  StartAndAwait(rig, {survivor});
  const WriteReply again = rig.Write(survivor, begin);
  ASSERT_TRUE(again.error.ok()) << again.error.message;
  // A transaction's id is a revision, as this version is.
  EXPECT_GE(again.result.nested.at(0).version, open.id.number + kRecoveryLeap);
  EXPECT_EQ(rig.Get(survivor, Lower()), "a");
  EXPECT_EQ(rig.Get(survivor, Upper()), "a");
}

TEST(OfflineRecovery, AWrongClockDoesNotMakeTheReportPromiseLostWrites) {
  using std::chrono::hours;
  for (const Duration jump : {Duration(hours(1)), Duration(-hours(1))}) {
    // Each letter is a write that the survivor gets, under a right or a wrong clock.
    for (const std::string writes : {"rrr", "wrr", "rwr", "rww", "rw", "w"}) {
      SCOPED_TRACE(writes + " " + std::to_string(jump.count()));
      NodeRig rig(10);
      StartAndAwait(rig, {1, 2, 3});
      Wait(rig, seconds(1));
      const uint64_t leader = rig.LeaderOf();
      const uint64_t survivor = leader % 3 + 1;
      simulation::SimClock& clock = rig.machine(leader).clock();
      WallTime last_kept;
      for (const char write : writes) {
        last_kept = clock.WallNow();
        const Duration error = write == 'w' ? jump : Duration(0);
        clock.JumpWall(error);
        ASSERT_TRUE(rig.Put(leader, "kept", "v").error.ok());
        clock.JumpWall(-error);
        Wait(rig, seconds(1));
      }
      rig.PowerOff(survivor);
      ASSERT_TRUE(rig.Put(leader, "lost", "v").error.ok());
      const WallTime acknowledged = clock.WallNow();
      PowerOffAll(rig);
      // By the time of the recovery, the wrong reading lies in the past.
      rig.machine(survivor).clock().JumpWall(hours(2));
      const WallTime promised = Tool(rig, {survivor})->plan().shards[0].from.committed_time;
      EXPECT_LT(promised, acknowledged);
      // The survivor may not know that the last write is committed, and it takes two stamps.
      if (writes.size() > 2) {
        EXPECT_GT(promised, last_kept + std::min(jump, Duration(0)) - seconds(2));
      }
    }
  }
}

TEST(OfflineRecovery, TheReportNamesNoTimeThatIsYetToCome) {
  NodeRig rig(11);
  StartAndAwait(rig, {1, 2, 3});
  const uint64_t leader = rig.LeaderOf();
  rig.machine(leader).clock().JumpWall(std::chrono::hours(24));
  for (const char* key : {"a", "b", "c"}) ASSERT_TRUE(rig.Put(leader, key, "v").error.ok());
  Wait(rig, seconds(1));
  PowerOffAll(rig);
  EXPECT_EQ(Tool(rig, {leader % 3 + 1})->plan().shards[0].from.committed_time, WallTime());
}

TEST(LogTimeBound, AStampThatWasBehindCountsForTwoDaysAtMost) {
  using std::chrono::hours;
  const WallTime start(hours(500'000));
  LogTimeBound bound;
  bound.Add(start - hours(9), hours(0));
  for (int hour = 1; hour <= 48; ++hour) {
    bound.Add(start + hours(hour), hours(1));
    EXPECT_EQ(bound.time(), start + hours(hour < 48 ? hour - 9 : hour));
  }
}

TEST(OfflineRecovery, APowerCutAtAnyDiskCallIsMendedByRunningAgain) {
  bool finished = false;
  int refused_starts = 0;
  for (uint64_t call = 1; !finished; ++call) {
    SCOPED_TRACE(call);
    NodeRig rig(3);
    const uint64_t survivor = LoseMajorityAtASplit(rig);
    simulation::SimDisk& disk = rig.machine(survivor).disk();
    const ClusterId planned = Tool(rig, {survivor})->plan().cluster;
    {
      Tool tool(rig, {survivor});
      disk.DieAtCall(call);
      finished = tool.Apply().ok();
    }
    disk.Crash(call % 2 == 0 ? simulation::CrashModel::LoseAllUnsynced()
                             : simulation::CrashModel());
    if (!disk.Peek("/data/RECOVERY").empty()) {
      ASSERT_TRUE(absl::IsFailedPrecondition(rig.TryStart(survivor)));
      ++refused_starts;
    }
    if (!finished) {
      ASSERT_EQ(Tool(rig, {survivor}).Apply(), absl::OkStatus());
    }
    StartAndAwait(rig, {survivor});
    ASSERT_EQ(rig.node(survivor)->Status().cluster, planned);
    ASSERT_EQ(rig.Get(survivor, Lower()), "low");
    ASSERT_EQ(rig.Get(survivor, Upper()), "high");
  }
  EXPECT_GT(refused_starts, 20);
}

TEST(OfflineRecovery, LostNodesThatComeBackStopAndKeepTheirData) {
  NodeRig rig(4);
  StartAndAwait(rig, {1, 2, 3});
  PowerOffAll(rig);
  ASSERT_TRUE(Tool(rig, {1}).Apply().ok());
  // Together they are a majority of the former cluster.
  StartAndAwait(rig, {2, 3});
  ASSERT_TRUE(rig.AwaitLeader());
  Wait(rig, seconds(3));
  ASSERT_TRUE(rig.Put(2, "k", "stray").error.ok());
  rig.Start(1);
  ASSERT_TRUE(rig.RunUntil([&] { return !rig.fatal(2).ok() && !rig.fatal(3).ok(); }, seconds(2)));
  EXPECT_NE(rig.fatal(2).message().find("recovered without this node"), absl::string_view::npos);
  EXPECT_EQ(rig.node(2)->Status().replicas.size(), 1);
  EXPECT_EQ(rig.Get(1, "k"), std::nullopt);
  EXPECT_TRUE(rig.fatal(1).ok());
}

TEST(OfflineRecovery, SurvivorsOnSeveralMachinesFollowOnePlan) {
  NodeRig rig(5, 5, 5, [](NodeOptions& options) { options.replicas = 5; });
  StartAndAwait(rig, {1, 2, 3, 4, 5});
  rig.PowerOff(1);
  Wait(rig, seconds(3));
  ASSERT_TRUE(rig.Put(2, "k", "only on 2").error.ok());
  Wait(rig, seconds(1));
  PowerOffAll(rig, 5);
  const std::vector<NodeSurvey> surveys = {Tool(rig, {1})->surveys()[0],
                                           Tool(rig, {2})->surveys()[0]};
  EXPECT_TRUE(absl::IsInvalidArgument(Tool(rig, {3}, surveys).Apply()));
  std::vector<NodeSurvey> stale = surveys;
  stale[1].replicas[kLostShard].last = LogIndex(1);
  EXPECT_TRUE(absl::IsFailedPrecondition(Tool(rig, {2}, stale).Apply()));
  for (const uint64_t id : {2, 1, 2}) ASSERT_EQ(Tool(rig, {id}, surveys).Apply(), absl::OkStatus());
  rig.Start(1);
  rig.Start(2);
  // The replica that was passed over learns of its removal from the new leader.
  ASSERT_TRUE(rig.RunUntil([&] { return rig.node(1)->Status().replicas.empty(); }));
  EXPECT_EQ(rig.Get(1, "k"), "only on 2");
}

TEST(OfflineRecovery, ARunThatDiesBetweenTwoDirsIsFinishedByTheNext) {
  for (const uint64_t call : {1, 15}) {
    NodeRig rig(8, 5, 5, [](NodeOptions& options) { options.replicas = 5; });
    StartAndAwait(rig, {1, 2, 3, 4, 5});
    ASSERT_TRUE(rig.Put(1, "k", "v").error.ok());
    Wait(rig, seconds(1));
    PowerOffAll(rig, 5);
    {
      Tool tool(rig, {1, 2});
      rig.machine(2).disk().DieAtCall(call);
      ASSERT_FALSE(tool.Apply().ok());
    }
    rig.machine(2).disk().Crash(simulation::CrashModel::LoseAllUnsynced());
    // The second directory is either still unmarked, or the only one that is unfinished.
    EXPECT_EQ(rig.machine(1).disk().Peek("/data/RECOVERED").empty(), call == 1);
    ASSERT_EQ(Tool(rig, {2, 1}).Apply(), absl::OkStatus());
    StartAndAwait(rig, {1, 2});
    EXPECT_EQ(rig.Get(2, "k"), "v");
  }
}

TEST(OfflineRecovery, TheMetadataAcceptsAChildThatIsMadeOfAParentFromBeforeTheSplit) {
  // Shard 3 is on nodes 3, 4 and 5, and the metadata shard on nodes 1, 2 and 3.
  NodeRig rig(9, 5, 5, [](NodeOptions& options) {
    options.initial_shards = 3;
    options.replicas = 3;
    options.balance = false;
  });
  const ShardId parent(3);
  const ShardId child(100);
  const std::string key = "a";
  StartAndAwait(rig, {1, 2, 3, 4, 5});
  ASSERT_TRUE(rig.Put(5, key, "old").error.ok());
  Wait(rig, seconds(1));
  rig.PowerOff(5);
  Wait(rig, seconds(3));
  rig.node(rig.LeaderOf(parent))
      ->SplitShard(parent, {.child = child, .at = sharding::SlotOf(key), .shard_version = 1},
                   [](const absl::Status&) {});
  ASSERT_TRUE(
      rig.RunUntil([&] { return rig.node(1)->RouteOf(sharding::SlotOf(key)).shard == child; }));
  ASSERT_TRUE(rig.Put(1, key, "lost").error.ok());
  Wait(rig, seconds(1));
  PowerOffAll(rig, 5);
  ASSERT_TRUE(Tool(rig, {1, 5}).Apply().ok());
  StartAndAwait(rig, {1, 5});
  ASSERT_TRUE(rig.RunUntil(
      [&] { return rig.node(1)->RouteOf(sharding::SlotOf(key)).leader == NodeId(5); }));
  EXPECT_EQ(rig.node(1)->RouteOf(sharding::SlotOf(key)).shard, child);
  EXPECT_EQ(rig.Get(1, key), "old");
  EXPECT_EQ(rig.logged().Count("directory_report_refused"), 0);
}

TEST(OfflineRecovery, AShardThatOnlyADamagedReplicaKnewStaysGoneWhenThatIsReadableAgain) {
  NodeRig rig(10);
  const ShardId child(100);
  StartAndAwait(rig, {1, 2, 3});
  rig.node(rig.LeaderOf())
      ->SplitShard(kLostShard, {.child = child, .at = tests::kMiddle, .shard_version = 1},
                   [](const absl::Status&) {});
  ASSERT_TRUE(rig.RunUntil([&] { return rig.node(1)->Status().replicas.size() == 2; }));
  Wait(rig, seconds(1));
  PowerOffAll(rig);
  simulation::SimDisk& disk = rig.machine(1).disk();
  ASSERT_TRUE(disk.Rename("/data/shards", "/away").ok());
  ASSERT_TRUE(disk.CreateDir("/data/shards").ok());
  // Otherwise the logs alone would bring back the split.
  for (const ShardId shard : {kLostShard, kv::kMetadataShard}) {
    StoppedMachine(rig, 1).Append(shard, storage::SuspectRecord());
  }
  ASSERT_TRUE(Tool(rig, {1}).Apply().ok());
  ASSERT_TRUE(disk.Rename("/away/100", "/data/shards/100").ok());
  StartAndAwait(rig, {1});
  EXPECT_EQ(rig.node(1)->Status().replicas.size(), 1u);
  EXPECT_TRUE(rig.Put(1, Upper(), "new").error.ok());
}

// The logs begin at the bootstrap, so each of them can rebuild the shard.
void LoseAllTables(NodeRig& rig) {
  StartAndAwait(rig, {1, 2, 3});
  ASSERT_TRUE(rig.Write(1, IncrementCommand("count", 7)).error.ok());
  ASSERT_TRUE(rig.RunUntil([&] { return rig.Converged(); }));
  PowerOffAll(rig);
  for (const uint64_t id : {1, 2, 3}) {
    ASSERT_TRUE(rig.machine(id).disk().RemoveTree("/data/shards/1").ok());
  }
}

TEST(OfflineRecovery, DamagedReplicasLoseTheirVotesButNotInAFailedRun) {
  NodeRig rig(11);
  LoseAllTables(rig);
  rig.machine(1).disk().SetCapacity(rig.machine(1).disk().UsedBytes() + 1'000);
  ASSERT_FALSE(Tool(rig, {3, 2, 1}).Apply().ok());
  rig.machine(1).disk().SetCapacity(UINT64_MAX);
  for (const uint64_t id : {2, 3}) EXPECT_FALSE(StoppedMachine(rig, id).Group(kLostShard).suspect);

  ASSERT_TRUE(Tool(rig, {2}).Apply().ok());
  ASSERT_TRUE(Tool(rig, {3, 2, 1}).Apply().ok());
  for (const uint64_t id : {2, 3}) EXPECT_TRUE(StoppedMachine(rig, id).Group(kLostShard).suspect);
  StartAndAwait(rig, {1, 2, 3});
  EXPECT_EQ(rig.Get(1, "count"), "7");
}

TEST(OfflineRecovery, ASuspectOrContradictingReplicaIsNoSource) {
  NodeRig rig(12);
  LoseAllTables(rig);
  const auto count_sources = [&rig] {
    StoppedMachine machines[] = {{rig, 1}, {rig, 2}, {rig, 3}};
    const std::vector<StoppedDir*> dirs = {&machines[0].dir(), &machines[1].dir(),
                                           &machines[2].dir()};
    return CollectSources(*dirs[0], dirs, kLostShard).value().states.size();
  };
  EXPECT_EQ(count_sources(), 3u);
  StoppedMachine(rig, 2).Append(kLostShard, storage::SuspectRecord());
  EXPECT_EQ(count_sources(), 2u);
  const raft::Entry other{.index = LastIndexOf(StoppedMachine(rig, 3).Group(kLostShard)),
                          .term = Term(9)};
  StoppedMachine(rig, 3).Append(
      kLostShard, storage::AppendRecord{raft::HardState{other.term, {}, other.index}, {other}});
  EXPECT_EQ(count_sources(), 1u);
}

TEST(OfflineRecovery, ANodeWithoutReplicasBeginsEverythingEmpty) {
  NodeRig rig(6, 4, 3, [](NodeOptions& options) { options.balance = false; });
  rig.StartAll();
  ASSERT_TRUE(rig.RunUntil([&] { return rig.node(4)->Status().phase == NodePhase::kServing; }));
  PowerOffAll(rig, 4);
  EXPECT_EQ(Tool(rig, {4})->plan().Count(Fate::kEmptied), 2);
  ASSERT_TRUE(Tool(rig, {4}).Apply().ok());
  StartAndAwait(rig, {4});
  EXPECT_GT(rig.Put(4, "k", "v").result.version, kRecoveryLeap);
  EXPECT_TRUE(rig.RunUntil([&] { return rig.node(4)->Status().metadata.map_version > 0; }));
}

TEST(OfflineRecovery, ASecondRecoveryFollowsTheFirst) {
  NodeRig rig(7, 5, 3, [](NodeOptions& options) { options.balance = true; });
  const uint64_t first = LoseMajorityAtASplit(rig);
  ASSERT_TRUE(Tool(rig, {first}).Apply().ok());
  StartAndAwait(rig, {first});
  rig.Start(4);
  rig.Start(5);
  const auto has_grown_back = [&] {
    const std::vector<ReplicaStatus> replicas = rig.node(4)->Status().replicas;
    return replicas.size() == 2 && std::ranges::all_of(replicas, [](const ReplicaStatus& replica) {
             return replica.raft.configuration.voters.size() == 3;
           });
  };
  ASSERT_TRUE(rig.RunUntil(has_grown_back, seconds(120)));
  const uint64_t version = rig.Put(4, Upper(1), "v").result.version;
  PowerOffAll(rig, 5);
  ASSERT_TRUE(Tool(rig, {4}).Apply().ok());
  StartAndAwait(rig, {4});
  EXPECT_EQ(rig.Get(4, Lower()), "low");
  EXPECT_EQ(rig.Get(4, Upper()), "high");
  EXPECT_GT(rig.Put(4, Upper(2), "v").result.version, version + kRecoveryLeap / 2);
}

}  // namespace
}  // namespace flotilla::node
