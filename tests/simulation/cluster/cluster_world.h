// Whole nodes in the simulated world: the code that the server runs, on the simulated disk, network
// and clock, with clients that run the library's core and do all that it offers. Safety phase
// and liveness phase as in the raft world; what clients saw is judged at the end.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_CLUSTER_WORLD_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_CLUSTER_WORLD_H_

#include <cstdint>
#include <cstdio>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/random.h"
#include "node/node.h"
#include "tests/simulation/cluster/clients/repeating_caller.h"
#include "tests/simulation/cluster/clients/sim_client.h"
#include "tests/simulation/cluster/cluster_host.h"
#include "tests/simulation/cluster/crash_at_line.h"
#include "tests/simulation/cluster/cut_at_snapshot.h"
#include "tests/simulation/cluster/fault_atlas.h"
#include "tests/simulation/cluster/promptness.h"
#include "tests/simulation/faults/fault_chain.h"
#include "tests/simulation/faults/fault_schedule.h"
#include "tests/simulation/faults/nemesis.h"
#include "tests/simulation/history/history.h"
#include "tests/simulation/machine/sim_network.h"
#include "tests/simulation/machine/sim_world.h"
#include "tests/simulation/run_record.h"
#include "tests/support/map_engine.h"

namespace flotilla::simulation {

struct ClusterWorldOptions {
  uint32_t nodes = 3;   // found the cluster
  uint32_t spares = 0;  // may become members later
  uint32_t clients = 4;
  LinkOptions links;
  SimMachineOptions machine;
  NemesisOptions nemesis;
  // Numbers of faults not to carry out.
  std::set<uint64_t> skipped_faults;
  node::NodeOptions node;
  storage::MapEngineOptions engine;
  server::Gateway::Options gateway;
  SimClientOptions client;
  LinkOptions client_links;
  // Clients' clocks run wrong by up to this much, either way.
  uint64_t client_clock_error_ppm = 0;
  // Between two faults of clients: cut off, reconnected, killed; and how long those last.
  Duration client_fault_interval{};
  Duration client_fault_mean = std::chrono::seconds(1);
  Duration transfer_interval{};
  Duration membership_interval{};
  // Between two stale reads of any replica, and two requests that name no shard.
  Duration any_replica_interval{};
  Duration any_node_interval{};
  // Between two scans that leave it to a node to find the shards.
  Duration node_scan_interval{};
  // Between two callers who ask a node for much and read slowly.
  Duration slow_reader_interval{};
  // Programs with sessions of their own.
  uint32_t repeating_callers = 0;
  Duration split_interval{};
  // Between two changes of which node is to be emptied.
  Duration duty_interval{};
  // Between two attempts to cancel an operation, and to begin one.
  Duration cancel_interval{};
  Duration ask_interval{};
  // Between two reads of the liveness phase: under a load that does not change, what is moved and
  // split by load comes to an end. 0: there is none.
  Duration steady_interval{};
  FaultAtlasOptions atlas;
  CrashAtLineOptions crash_at_line;
  CutAtSnapshotOptions cut_at_snapshot;
  FaultChainOptions chain;
  // Between two attempts to lose a machine for good in the safety phase.
  Duration loss_interval{};
  Duration safety_time = std::chrono::seconds(20);
  Duration liveness_limit = std::chrono::seconds(120);

  // Disks fail in this run: a node may stop itself.
  bool HasDiskFaults() const;
  NodeIndex machines() const { return nodes + spares; }
  bool HasMembershipChanges() const {
    return membership_interval != Duration::zero() || node.balance;
  }
  // Engines fail in this run: replicas stop, and begin again.
  bool HasEngineFaults() const { return engine.fail_one_in_flushes > 0; }
  static ClusterWorldOptions Draw(Random& random);
};

class ClusterWorld {
 public:
  ClusterWorld(uint64_t seed, const ClusterWorldOptions& options, std::FILE* trace = nullptr);
  ~ClusterWorld();

  // Both phases and the verdict. To be called once.
  RunResult Run();
  const History& history() const { return history_; }

 private:
  std::unique_ptr<ClusterHost> MakeHost();
  void OnFatal(NodeIndex node, const absl::Status& why);
  void OnLogged(NodeIndex node, std::string_view event);
  void FormCluster();
  void After(Duration delay, std::function<void()> task);
  ShardId ShardOf(const std::string& key) const;
  void OneTransfer();
  std::vector<NodeIndex> Leaders() const;
  void EachTime(Duration interval, std::function<void()> act);

  // Shards come to be by splits (cluster_world_shards.cc).
  void SplitSomeShard();
  void Split(sharding::ShardDescriptor shard);
  void SplitAgain(ShardId id);
  void NoteShard(NodeIndex node, const node::ReplicaStatus& replica);
  // The replicas' own word for who owns what: every slot has one owner.
  void CheckArcs();
  std::string WhatMapsLack() const;

  // Membership (cluster_world_members.cc).
  void ChangeSomeDuty();
  void RetireWhoLeft(const std::vector<sharding::NodeRecord>& nodes);
  // In the middle of whatever is under way, which must come to its end without it.
  void LoseSomeMachine(Random& random);
  void ChangeSomeMembership();
  void ChangeMembership(node::Node& leader, const node::ReplicaStatus& replica);
  bool CanSpare(const std::set<NodeIndex>& machines) const;
  bool CanLose(const std::set<NodeIndex>& machines) const;
  bool IsDownForGood(NodeIndex node) const;
  // Whether it is one of those that are healed in the end.
  bool IsInCore(NodeIndex node) const;
  // Empty when every member has everything.
  std::string WhatMembersLack() const;
  // How far the logs reach now: what is written after it may still be under way.
  void NoteGoals();
  void RunUntil(Duration time);

  // Load, and what is done by it (cluster_world_load.cc).
  void AskSteadily();
  void CheckLoadSplit(const kv::OperationRecord& split);
  bool HasKeyIn(const sharding::Arc& arc) const;

  // Operations (cluster_world_operations.cc).
  // Null when nobody leads the directory, or who does is down.
  node::Node* DirectoryLeader() const;
  void CancelSomeOperation();
  void AskForSomeOperation();
  // What is asked for in the end is done, without those that are lost for good.
  bool CarryOutOperations();
  std::optional<sharding::Step> DrawFeasibleStep();
  std::optional<kv::OperationId> BeginOperation(const sharding::Step& step);
  // Whoever leads the directory says that all have ended.
  bool AwaitOperations();
  std::string WhatRunsStill() const;
  void NoteEndedOperations();

  // Clients (cluster_world_clients.cc).
  void StartClients();
  void DisturbClient(Random& random);
  void CutClient(NodeIndex client, std::optional<NodeIndex> one, uint64_t ways, Duration time);
  void OnClientDeath(size_t client);
  void HealClients();
  bool AwaitClients();
  // Every key is read, each client writes to every shard, and does all else that there is, too.
  bool AwaitFinalCalls();
  std::vector<SimClientWorker::Demand> FinalCallsOf(size_t client) const;
  std::vector<SimClientWorker::Demand> FinalReadsOf(size_t client) const;
  // What clients have written is still there when nothing moves any more.
  bool AwaitFinalReads();
  void JudgeHistory();
  uint64_t Acknowledged() const;

  // Programs without the library (cluster_world_callers.cc).
  void AskAnyReplica();
  void NoteStaleRead(const std::string& key, Duration invoked, const node::ReadReply& reply);
  void AskAnyNode();
  void ReadFrom(NodeIndex machine, node::Node& node);
  void NoteRead(const std::vector<std::string>& keys, Duration invoked,
                const node::ReadReply& reply);
  void WriteTo(NodeIndex machine, node::Node& node);
  // By how much an answer may miss its deadline.
  Duration Lateness() const;
  // From the question until its answer.
  void Await(NodeIndex machine, uint32_t process);
  void LookForAnswer(SimMachine& asked, uint32_t process, MonoTime due);
  // False where that is no answer to such a caller.
  bool Unawait(uint32_t process, const node::Error& error);
  void NoteWritten(uint32_t process, const node::WriteReply& reply);
  void GiveUpUnanswered();
  void AddSingle(Operation operation, Refusal refusal = Refusal::kNone);
  void StartCallers();
  // A scan of which the asked node merges the pages.
  struct ScanAtNode {
    NodeIndex machine = 0;
    Question question;
  };
  void ScanAtAnyNode();
  void ReadSlowly();
  void StopUnderLoad(NodeIndex machine, Duration limit);
  void AskForPage(const std::shared_ptr<StreamedScan>& stream,
                  const std::shared_ptr<ScanAtNode>& scan);
  // Whether there is more to ask for.
  bool NotePage(ScanAtNode& scan, Duration invoked, const v1::ScanResponse& page);

  // Invariants that are looked at now and then.
  void Inspect();
  void InspectReplica(NodeIndex node, const node::ReplicaStatus& replica);

  // The liveness phase and what follows it.
  bool HasDirectoryQuorum(const std::vector<NodeIndex>& nodes) const;
  void HealCore();
  // What runs there begins again, if it is to.
  void Restart(NodeIndex node);
  void StartSoon(NodeIndex node);
  void StartAgainInCore(NodeIndex node);
  bool HasFailedReplica(NodeIndex node) const;
  // Its disk has said so, or has damaged what it kept: it may stop itself, and so may its replicas.
  bool HasBadDisk(NodeIndex node) const;
  bool HasFullDisk(NodeIndex node) const;
  // For good: it is off, or hears nobody, and is heard perhaps.
  void CutOff(NodeIndex node);
  // Where members change, who is a majority of what shows only when all run again. Then some go for
  // good, in the middle of whatever is under way.
  bool LoseMinority();
  // The same once all have recovered, also where disks have failed, and while nodes still move
  // replicas about.
  bool OutliveMore();
  // As many of the core, drawn at random, as can go together. False: none went.
  bool LoseForGood(const std::function<bool(const std::set<NodeIndex>&)>& can_go);
  void AwaitHaltOrRecovery();
  bool AwaitConvergence();
  // Empty when none is over its budget.
  std::string WhatLogHoldsTooMuch() const;
  bool AwaitShortLogs();
  // What a node keeps that is of no use to anybody (cluster_world_leftovers.cc). Empty: nothing.
  std::string WhatIsLeftOver(NodeIndex node) const;
  bool AwaitTidiness();

  // Promptness (cluster_world_promptness.cc).
  // From now on the cluster has to serve as it should after such a fault.
  void NoteChange(const char* what);
  void LookForMajorities(size_t change);
  bool HaveMajorities() const;
  Duration DisksHealed() const;
  Duration ElectionTime() const;
  // After a fault, until all know of it.
  Duration SettlingTime() const;
  void EndPromptness();
  void JudgePromptness();
  // Of a request that nothing is in the way of.
  Duration ServingTime() const;
  // The least time between two writes of those who ask to see how long it takes.
  Duration SpareWrites() const;
  // Servers are stopped in order and started again, one after the other: nobody need notice.
  bool RestartInTurn();
  bool RestartInOrder(NodeIndex node);

  // All that replicate something: the shards, and the directory.
  std::vector<ShardId> Groups() const;
  using Offices = std::map<ShardId, std::pair<Term, raft::Configuration>>;
  Offices NewestOffices() const;
  bool IsBalancing() const;
  bool AwaitStandstill();
  // By hand, or because a replica is unfit.
  bool MembersMayChange() const;
  void CompareStates();
  RunResult Result() const;

  const ClusterWorldOptions options_;
  SimWorld world_;
  RunRecord record_;
  SimNetwork network_;
  Random random_;
  Random client_random_;
  std::unique_ptr<ClusterHost> host_;
  FaultSchedule faults_;
  std::unique_ptr<Nemesis> nemesis_;
  std::unique_ptr<FaultAtlas> atlas_;
  std::unique_ptr<CrashAtLine> crash_at_line_;
  std::unique_ptr<CutAtSnapshot> cut_at_snapshot_;
  std::unique_ptr<FaultChain> chain_;
  std::unique_ptr<Promptness> promptness_;
  struct Change {
    const char* what = "";
    Duration at{0};
    // When every group had a leader again, and a majority that has what it has.
    std::optional<Duration> majorities;
  };
  std::vector<Change> changes_;
  std::map<ShardId, LogIndex> goals_;
  Duration promptness_ended_{0};
  // The newest that any replica has said of its shard. Without the directory.
  std::vector<sharding::ShardDescriptor> shards_;
  // That were asked for.
  static constexpr uint64_t kChildrenMax = 8;
  uint64_t children_ = 0;
  // Of each shard and version, when a replica was first seen to have it, and what it is.
  struct SeenShard {
    Duration at{0};
    sharding::Arc arc;
  };
  std::map<std::pair<ShardId, uint64_t>, SeenShard> seen_shards_;
  bool asks_steadily_ = false;
  size_t asked_ = 0;
  History history_;
  uint32_t next_process_ = 0;
  // Writes without a session, by process.
  std::map<uint32_t, Operation> unanswered_;
  // Requests that name no shard.
  std::set<uint32_t> awaited_;
  SimClient::Surroundings client_surroundings_;
  std::vector<std::unique_ptr<SimClient>> clients_;
  std::vector<std::unique_ptr<RepeatingCaller>> callers_;
  std::vector<NodeIndex> core_;
  std::map<std::pair<ShardId, Term>, NodeIndex> leaders_;
  // By whom a shard was served at the newest commit that was seen, with that commit.
  std::map<ShardId, std::pair<LogIndex, raft::Configuration>> configurations_;
  bool safety_phase_ = true;
  // A group has replaced a replica that failed, or is about to: a joint configuration needs more
  // than any majority of the machines, and who has it may be down.
  bool repaired_ = false;
  // Machines that left and were switched off; the liveness phase starts them again.
  std::set<NodeIndex> retired_;
  // Machines that were lost for good while all went on.
  std::set<NodeIndex> lost_;
};

// One seed, everything drawn from it.
RunResult RunClusterWorld(const RunRequest& request);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_CLUSTER_WORLD_H_
