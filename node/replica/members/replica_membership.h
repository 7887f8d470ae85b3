// What one replica does about its group's members: it changes them, hands leadership over, and
// replaces members that have lost their data.
#ifndef FLOTILLA_NODE_REPLICA_MEMBERS_REPLICA_MEMBERSHIP_H_
#define FLOTILLA_NODE_REPLICA_MEMBERS_REPLICA_MEMBERSHIP_H_

#include <optional>
#include <vector>

#include "node/peer/envelope.h"
#include "node/replica/members/repairs.h"
#include "node/replica/shared/replica_shared.h"

namespace flotilla::node {

class ReplicaMembership {
 public:
  explicit ReplicaMembership(ReplicaShared& shared) : shared_(shared), context_(shared.context) {}

  // `done` runs once the change is applied here, or with the reason why it was given up.
  void Change(const raft::ConfigurationChange& change, absl::AnyInvocable<void(absl::Status)> done);
  // `done` says at once whether the transfer has begun.
  void TransferLeadership(NodeId target, absl::AnyInvocable<void(absl::Status)> done);
  // Hands leadership to the voter that is most caught up, if this replica leads.
  void GiveUpLeadership();
  // The leader carries out an order of the metadata shard, unless the shard has changed since.
  void Obey(const ChangeMembers& members);
  void Obey(const HandOver& hand_over);
  // Another node declares its replica unfit. Only the leader acts on it.
  void OnRepairRequest(const RepairRequest& request);
  void ContinueRepairs();

  // Answers the callers whose changes are applied now.
  void SettleWaiters();
  void OnRoleChange(const raft::RoleChange& change);
  void FailAll(const absl::Status& why);

  // Returns what the group has committed about a member; nullopt when this replica cannot tell.
  std::optional<MembershipAnswer> Of(const raft::Member& member) const;
  // Whether the leader can count on a member. In a quiet shard, one whose disk is stalled still
  // looks caught up.
  bool KeepsUp(const raft::RaftStatus& status, const raft::Member& member) const {
    return HasCaughtUp(status, member) && !context_.node.disk_health.IsStalledOn(member.node) &&
           !context_.node.avoided_peers.contains(member.node);
  }
  // Whether this replica leads, and a majority of the voters without `member` has a state that
  // contains the entry.
  bool CanSpare(const raft::Member& member, LogIndex index) const;
  // Whether a voter has missed the last split, whose child has failed here. A snapshot would delete
  // the child's rows there, and those may be the last readable ones.
  bool MayHaveLastRowsOfChild(const raft::Member& member) const;
  // Whether the group has removed this replica for good.
  bool IsRemoved() const;
  // Whether this replica leads and waits for another member to take over.
  bool IsHandingOver() const {
    return shared_.IsLeader() && !shared_.core.Status().transfer_target.node.is_none();
  }

 private:
  struct Waiter {
    raft::Position position;
    absl::AnyInvocable<void(absl::Status)> done;
  };

  absl::StatusOr<raft::Position> Propose(raft::ConfigurationChange change);
  void AbortWaiters(const raft::RoleChange& change);

  ReplicaShared& shared_;
  ReplicaContext& context_;
  // Holds each caller from the proposal of its change until that is applied or given up.
  std::vector<Waiter> waiters_;
  // Has work only while this replica leads.
  Repairs repairs_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_MEMBERS_REPLICA_MEMBERSHIP_H_
