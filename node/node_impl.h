// The node's parts and its loop. Inputs make replicas request a turn. In the turn each of them does
// its work, the log is submitted once, and one message goes to each peer.
#ifndef FLOTILLA_NODE_NODE_IMPL_H_
#define FLOTILLA_NODE_NODE_IMPL_H_

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "base/lifetime.h"
#include "node/cluster_join.h"
#include "node/cluster_metadata.h"
#include "node/cluster_upgrade.h"
#include "node/disk_monitor.h"
#include "node/node.h"
#include "node/peer/broadcaster.h"
#include "node/peer/relaying_transport.h"
#include "node/peer_table.h"
#include "node/replica/shared/replica_context.h"
#include "node/replica_table.h"
#include "node/request_router.h"
#include "node/shard_locator.h"
#include "node/state/saved_views.h"

namespace flotilla::node {

class NodeImpl final : public Node, public ClusterJoin::Listener {
 public:
  NodeImpl(NodeOptions options, NodeEnvironment env);
  ~NodeImpl() override;

  // Reads the directory, opens the log and every replica in it. Node::Start calls it once.
  absl::Status Open();

  void Write(WriteRequest request, WriteDone done) override {
    AnnounceIfLargeTxn(View(request.command));
    router_->Write(std::move(request), std::move(done));
  }
  void Read(ReadRequest request, ReadDone done) override {
    router_->Read(std::move(request), std::move(done));
  }
  void ChangeMembership(ShardId shard, const raft::ConfigurationChange& change,
                        absl::AnyInvocable<void(absl::Status)> done) override;
  void TransferLeadership(ShardId shard, NodeId target,
                          absl::AnyInvocable<void(absl::Status)> done) override;
  void SplitShard(ShardId shard, const kv::SplitShard& split,
                  absl::AnyInvocable<void(absl::Status)> done) override;
  absl::StatusOr<ScrubProgress> Scrub(ShardId shard, LogIndex after) override;
  absl::StatusOr<BackupSource*> BackupSourceOf(ShardId shard) override;
  Broadcaster& broadcaster() override { return broadcaster_; }
  uint32_t cluster_version() const override { return state_.cluster_version; }
  void SetNodeDuty(NodeId node, sharding::NodeDuty duty,
                   absl::AnyInvocable<void(absl::Status)> done) override {
    metadata_->SetNodeDuty(node, duty, std::move(done));
  }
  absl::StatusOr<std::vector<OperationStatus>> Operations() const override {
    return metadata_->Operations();
  }
  void BeginOperation(const sharding::Step& step,
                      absl::AnyInvocable<void(absl::StatusOr<kv::OperationId>)> done) override {
    metadata_->BeginOperation(step, std::move(done));
  }
  void CancelOperation(kv::OperationId operation,
                       absl::AnyInvocable<void(absl::Status)> done) override {
    metadata_->CancelOperation(operation, std::move(done));
  }
  void PlanChanges(const std::vector<DutyChange>& changes,
                   absl::AnyInvocable<void(absl::StatusOr<PlanPreview>)> done) override {
    metadata_->PlanChanges(changes, std::move(done));
  }
  void ChangeSettings(const sharding::SettingsChange& change, SettingsDone done) override {
    metadata_->ChangeSettings(change, std::move(done));
  }
  void UpgradeCluster(UpgradeMode mode, UpgradeDone done) override {
    upgrade_->Run(mode, std::move(done));
  }
  void Stop(Duration limit, Task done) override;
  NodeStatus Status() const override;
  Route RouteOf(sharding::Slot slot) const override { return locator_->RouteOf(slot); }
  std::vector<std::pair<sharding::ShardDescriptor, Route>> ShardMap() const override {
    return locator_->ShardMap();
  }
  bool Ready() const override;

  absl::StatusOr<std::string> OnExchange(std::string_view hello) override;
  absl::StatusOr<NodeId> OnHandshake(std::string_view hello) override;
  std::string LocalHello() override;
  void OnPeerMessage(NodeId from, PeerChannel channel, std::string_view bytes) override;
  void OnPeerConnected(NodeId node) override { transport_.OnConnected(node); }
  void OnPeerLost(NodeId node) override { transport_.OnLost(node); }
  void OnPeerStalled(NodeId node) override { transport_.OnStalled(node); }

  // ClusterJoin::Listener.
  void OnJoined() override;
  void OnPeerAddress(const NodeAddress& peer) override;
  void OnPeerRemoved(NodeId peer) override;
  bool IsConnected(NodeId peer) const override { return peers_->connected().contains(peer); }
  bool SharesShardWith(NodeId peer) const override;
  std::map<NodeId, std::string> ListedAddresses() const override {
    return peers_->ListedAddresses();
  }
  Incarnation ListedIncarnation(NodeId node) const override {
    return peers_->ListedIncarnation(node);
  }
  void OnJoinFailed(absl::Status status) override;
  void OnClusterVersion(uint32_t version) override;
  void OnWentBack() override;
  void OnWitnessesHeard() override;

 private:
  class Host final : public ReplicaHost, public RelayingTransport::Listener {
   public:
    explicit Host(NodeImpl& node) : node_(node) {}

    void ScheduleTurn() override { node_.ScheduleTurn(); }
    void RequestTurn(ShardId shard) override { node_.RequestTurn(shard); }
    bool CanAsk(NodeId node) const override { return node_.peers_->CanAsk(node); }
    std::string ClientAddressOf(NodeId node) const override {
      return node_.peers_->ClientAddressOf(node);
    }
    Incarnation IncarnationOf(NodeId node) const override {
      return node_.peers_->IncarnationOf(node);
    }
    bool IsSettled(ShardId shard, ReplicaId replica) const override {
      return node_.replicas_->IsSettled(shard, replica);
    }
    bool HasFailed(ShardId shard) const override { return node_.replicas_->HasFailed(shard); }
    bool RunChild(ReplicaStart start, ShardId parent, bool campaign) override {
      return node_.replicas_->RunChild(std::move(start), parent, campaign);
    }
    void Write(WriteRequest request, WriteDone done) override {
      node_.Write(std::move(request), std::move(done));
    }
    void Read(ReadRequest request, ReadDone done) override {
      node_.Read(std::move(request), std::move(done));
    }
    const sharding::SlotRange* SlotRangeWith(sharding::Slot slot) const override {
      return node_.locator_->SlotRangeWith(slot);
    }
    bool MustAbstain(ShardId shard) const override { return node_.rollback_->MustAbstain(shard); }
    void OnCaughtUp(ShardId shard) override { node_.rollback_->OnCaughtUp(shard); }
    void OnRemoved(ShardId shard, ReplicaId replica) override;
    void OnFailed(ShardId shard, ReplicaId replica) override;

    void OnReachable(NodeId peer, NodeId relay) override;
    void OnUnreachable(NodeId peer) override;

   private:
    NodeImpl& node_;
  };

  ReplicaContext MakeContext(Generation next_generation);
  void MakeParts();

  void RequestTurn(ShardId shard);
  void ScheduleTurn();
  void Turn();
  void Tick();
  // Puts the settings into effect that the node has last heard of.
  void AdoptSettings();
  void Fatal(absl::Status status);
  void StopWhenIdle(MonoTime limit, Task done);

  // Asks for the wall clock of a peer if that is due, and sends it a DiskReport along.
  void AskForClock(NodeId peer);
  void ReportDisk(NodeId peer);
  void ReportChangeOfSpace();
  void AnnounceIfLargeTxn(std::string_view command);
  void OnLargeTxn(const LargeTxnNotice& notice);
  // Tells the peers how far the log reaches, if that is due and news.
  void ReportProgress();
  // Whether every replica that this node has, or should have, has caught up after a rollback.
  bool HasCaughtUp() const;
  struct LeaderCount {
    size_t led = 0;
    size_t leaderless = 0;
  };
  LeaderCount CountLeaders() const;
  // Has the peers sought at the addresses in this node's replica of the metadata shard.
  void SeekStoredPeers();
  // Sends with the next turn, or at once if the node has stopped.
  void Transmit(NodeId to, const PeerItem& item);
  // Logs which peers the transport has begun or ceased to avoid, and tells the replicas.
  void AdoptAvoidedPeers();
  // Whether the message would let an avoided peer lead a shard that can do without it. It may
  // start a pre-vote to find that out.
  bool ShouldIgnore(NodeId from, const raft::Message& message);
  // Hands one item of a peer's message to the part that it is for (node_peers.cc).
  void Deliver(NodeId from, PeerItem item);
  // The same for what peers exchange about their clocks, disks, logs and load.
  void DeliverReading(NodeId from, const PeerItem& item);

  NodeOptions options_;
  NodeEnvironment env_;
  Random random_;
  // Takes the counts when the environment has no registry.
  MetricsRegistry unseen_metrics_;
  NodeMetrics metrics_;
  Host host_{*this};
  NodePacing pacing_;
  HostState state_;
  DiskSpace space_{options_, env_.clock.Now()};
  // Holds the reason once the node has failed.
  std::string detail_;

  // Counts the admitted requests until they are answered, and outlives every part that holds one.
  RequestBudget budget_;

  // The pointers are valid once Open has succeeded.
  std::unique_ptr<DataDir> dir_;
  std::unique_ptr<storage::Log> log_;
  std::unique_ptr<PeerFile> peer_file_;
  std::unique_ptr<RollbackWatch> rollback_;
  RelayingTransport transport_{options_.node, env_.transport, env_.clock, *this, host_};
  Outbox outbox_;
  Forwarder forwarder_;
  RetryQueue retries_;
  Broadcaster broadcaster_{env_.seed,
                           [this](NodeId to, const PeerItem& item) { Transmit(to, item); }};
  std::unique_ptr<RetiredStates> retired_;
  std::unique_ptr<SpaceReclaimer> reclaimer_;
  std::unique_ptr<ReplicaContext> context_;
  std::unique_ptr<ClusterJoin> join_;
  std::unique_ptr<ClusterUpgrade> upgrade_;
  std::unique_ptr<MetadataReporter> reporter_;
  std::unique_ptr<PeerTable> peers_;
  std::unique_ptr<ClusterMetadata> metadata_;
  std::unique_ptr<ShardLocator> locator_;
  std::unique_ptr<RequestRouter> router_;
  std::unique_ptr<Sequence> cleanup_;
  std::unique_ptr<DiskMonitor> disk_;
  std::unique_ptr<Sequence> preview_;
  std::unique_ptr<SavedViews> saved_views_;
  // The replicas use all of the above, so they end first.
  std::unique_ptr<ReplicaTable> replicas_;

  // Lists each replica that has requested the next turn once, in the order of the requests.
  std::vector<ShardId> awaiting_turn_;
  absl::flat_hash_set<ShardId> is_awaiting_turn_;  // the same shards
  // The nodes that had a member of a local replica's group at the last tick, ascending.
  std::vector<NodeId> shard_peers_;
  bool was_low_on_space_ = false;  // as of the last turn
  // Votes and requests for them wait here while ClusterJoin::awaits_witnesses.
  std::vector<std::pair<NodeId, raft::Message>> held_votes_;
  // While any peer is avoided: whether a shard has other replicas that could elect a leader.
  struct Succession {
    MonoTime has_support_until = MonoTime::min();
    MonoTime next_pre_vote_at = MonoTime::min();
  };
  std::map<ShardId, Succession> successions_;
  // The last report of progress to the peers in `shard_peers_`, and to all the others.
  struct SentProgress {
    ProgressReport report;
    MonoTime next_at = MonoTime::min();
  };
  SentProgress progress_to_shard_peers_;
  SentProgress progress_to_others_;
  bool turn_scheduled_ = false;
  TimerId tick_timer_ = 0;
  int64_t idle_period_ = 0;  // the time of the last tick, in units of kIdleInterval
  // The node has been ready at some time since its start.
  bool was_ready_ = false;
  int64_t ticks_with_leader_ = 0;  // until then, the ticks at which some shard had a leader
  bool fatal_ = false;
  // The log has failed or is closing, and turns have ended.
  bool log_ended_ = false;
  Lifetime lifetime_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_NODE_IMPL_H_
