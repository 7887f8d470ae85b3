// The replicas of one node, and how they come and go. A replica is starting, running or failed;
// a removed one leaves a tombstone.
#ifndef FLOTILLA_NODE_REPLICA_TABLE_H_
#define FLOTILLA_NODE_REPLICA_TABLE_H_

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "base/lifetime.h"
#include "node/peer_table.h"
#include "node/replica/replica.h"
#include "node/replica/start/replica_reopen.h"
#include "node/revision_skipper.h"

namespace flotilla::node {

class ReplicaTable {
 public:
  struct FailedReplica {
    ReplicaId replica;
    // Of its state, and of any other directory that the log may name or have named.
    std::vector<Generation> generations;
    absl::Status why;
    // If IsTransient(why), the replica is opened again from this time on.
    MonoTime retry_at{};
    // If this is an error, it is opened without its tables.
    absl::Status table_damage{};
  };
  struct Port {
    // Stops the node.
    std::function<void(absl::Status)> fatal;
    // Makes the answer for requests that waited at a removed replica.
    std::function<Error(ShardId)> elsewhere;
    // The node's copy of the shard map.
    const sharding::ShardMap& map;
  };

  ReplicaTable(ReplicaContext& context, const PeerTable& peers, Random& random, Sequence& cleanup,
               Port port)
      : context_(context),
        peers_(peers),
        random_(random),
        cleanup_(cleanup),
        port_(std::move(port)) {}

  // Runs the replicas that the log has recovered. Blocks; the node calls it once, at its start.
  void Open(const storage::Recovery& recovery);
  // Writes those of an initial node's first replicas that are still missing.
  void FoundMissing();
  // See ReplicaHost::RunChild.
  bool RunChild(ReplicaStart start, ShardId parent, bool campaign);
  // Drops a replica that its group has removed for good. The group must have all that the replica
  // has committed: either the replica has applied its own removal, or MayDelete has agreed.
  void Remove(ShardId shard, ReplicaId replica);
  void OnFailed(ShardId shard, ReplicaId replica);
  // Opens the failed replicas again whose time has come.
  void ReopenFailed();
  // Answers all waiting callers with this error, and drops the replicas from memory.
  void Close(const Error& error);

  // Peers tell which replicas belong here (replica_table_members.cc).
  void DeliverRaft(NodeId from, raft::Message message);
  void OnMembershipQuestion(NodeId from, const MembershipQuestion& question);
  void OnMembershipAnswer(const MembershipAnswer& answer);
  void AskAboutReplicas();

  // Moves replicas to the directory kept/, and notices when an operator has discarded one
  // (replica_table_kept.cc).
  void ContinueKeeping();
  const std::vector<storage::KeptReplica>& kept() const { return kept_; }

  void ShrinkLogOf(ShardId shard);
  void SaveLogSpace();
  void KeepMemoryBudgets();

  // These return a running replica, or null.
  Replica* Find(ShardId shard) const;
  Replica* Owning(sharding::Slot slot) const;
  const std::map<ShardId, std::shared_ptr<Replica>>& running() const { return running_; }
  const std::map<ShardId, FailedReplica>& failed() const { return failed_; }
  bool IsStartingAny() const { return !starting_.empty(); }
  // Whether a replica is being bootstrapped. Callers may already ask for such a one.
  bool IsBootstrappingAny() const;
  // Whether a replica of the shard is here or was here.
  bool Knows(ShardId shard) const;
  // See ReplicaHost::IsSettled.
  bool IsSettled(ShardId shard, ReplicaId replica) const;
  // Whether the shard's replica has failed, be it closed or still running.
  bool HasFailed(ShardId shard) const;

 private:
  // A view of a replica of a shard that a split has made. It runs, or is too damaged to be opened.
  struct Child {
    ShardId shard;
    const LogHistory& history;
    std::span<const kv::ShardOrigin> origins;
    bool has_been_leaderless = true;
  };
  struct PendingKeep {
    storage::KeptDescription description;
    std::vector<ShardId> after;  // the replicas that must move first
    std::shared_ptr<void> job{};
    MonoTime retry_at{};
  };

  std::vector<Generation> GenerationsToSpare(const storage::RecoveredGroup& group) const;
  void Run(ReplicaStart start);
  // Takes the child's empty replica out of the table, and gives `start` its term and vote.
  std::shared_ptr<Replica> TakeOverEmpty(ReplicaStart& start);
  // Lists the running replica as failed. It closes when the result is released.
  std::shared_ptr<Replica> StopRunning(ShardId shard, const absl::Status& why);
  void Found(const sharding::ShardDescriptor& shard);
  void CreateEmpty(ShardId shard, ReplicaId replica);
  void PutOffReopening(ShardId shard);
  void WriteTombstone(ShardId shard, ReplicaId replica, const std::vector<Generation>& generations);
  void RemoveStates(ShardId shard, const std::vector<Generation>& generations);
  void RewriteFailed(const std::vector<ShardId>& pinning, std::span<const ShardId> older,
                     uint64_t closed_bytes);
  int CountWorthRewriting(const std::vector<ShardId>& pinning, uint64_t closed_bytes) const;
  bool WasRemoved(ShardId shard, ReplicaId replica) const;
  bool MayBecome(ShardId shard, ReplicaId replica) const;
  bool MayHaveAnotherSide(const Replica& replica) const;
  bool IsAwaitedFromParent(const MembershipAnswer& answer) const;
  bool Holds(ShardId shard, ReplicaId replica) const;
  CommittedLog CommittedHere(ShardId shard) const;
  // Whether the group has all that this node's replica has committed. If not, it begins to keep it.
  bool MayDelete(const MembershipAnswer& answer);
  // `visit` must neither start nor stop a replica.
  void ForEachChild(absl::FunctionRef<void(const Child&)> visit) const;
  void KeepChildren(absl::FunctionRef<bool(const Child&, const kv::ShardOrigin&)> is_lost);
  void KeepChildrenThatGroupLacks(const MembershipAnswer& answer);
  void KeepChildrenThatOwnParentsLack();
  bool IsOfAnotherParent(const MembershipAnswer& answer) const;
  void Keep(ShardId shard, storage::KeepCause cause, bool is_removed,
            std::vector<ShardId> after = {});
  void SkipRevisionsOf(const storage::KeptDescription& kept);
  void OnKept(ShardId shard, const absl::StatusOr<std::optional<storage::KeptReplica>>& kept);
  void RemoveKept(ShardId shard);
  void FindKept();
  void ListKept();
  void OnKeptListed(absl::StatusOr<std::vector<storage::KeptReplica>> listed);

  ReplicaContext& context_;
  const PeerTable& peers_;
  Random& random_;
  Sequence& cleanup_;
  const Port port_;

  std::map<ShardId, std::shared_ptr<Replica>> running_;
  // These find the same replicas faster. The second has the last answers of Owning.
  absl::flat_hash_map<ShardId, Replica*> by_shard_;
  mutable std::array<ShardId, 1024> likely_owners_{};
  // A replica stays here until it is opened again, removed, or replaced under a new id.
  std::map<ShardId, FailedReplica> failed_;
  std::map<ShardId, ReopenBackoff> reopen_backoffs_;
  // A replica is here until it runs. The value keeps its bootstrapping or reopening alive; it
  // is null for a replica that only waits for its log record.
  std::map<ShardId, std::shared_ptr<void>> starting_;
  // These failed replicas are on their way to kept/. Nothing removes or replaces them meanwhile.
  std::map<ShardId, PendingKeep> keeping_;
  // What the directory had when it was last listed, and when to list it again.
  std::vector<storage::KeptReplica> kept_;
  std::optional<MonoTime> list_kept_at_;
  uint64_t kept_listings_ = 0;  // counts those that have begun
  RevisionSkipper revision_skipper_{context_};
  // The tombstones: a replica with a lower id may never run here again.
  std::map<ShardId, ReplicaId> lowest_allowed_;
  // The first replica of this process has had the data directory note that its log is in use.
  bool log_marked_ = false;
  // How many rewrites of RewriteFailed are in progress.
  size_t failed_rewrites_ = 0;
  size_t next_peer_asked_ = 0;  // by AskAboutReplicas
  Lifetime lifetime_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_TABLE_H_
