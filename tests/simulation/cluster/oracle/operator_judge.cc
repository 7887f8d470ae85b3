#include "tests/simulation/cluster/oracle/operator_judge.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "kv/rows/rows.h"
#include "node/placement/plan_progress.h"
#include "node/placement/requested_step.h"
#include "tests/simulation/cluster/world/replica_facts.h"

namespace flotilla::simulation {

namespace {

// These answers promise that nothing has changed (node/node.h).
bool IsRefusal(const absl::Status& answer) {
  return absl::IsFailedPrecondition(answer) || absl::IsInvalidArgument(answer) ||
         absl::IsNotFound(answer) || absl::IsUnimplemented(answer);
}

std::string DutyFact(NodeId node, sharding::NodeDuty duty) {
  return absl::StrCat("node ", node.value(), " has duty ", static_cast<int>(duty));
}
std::string ChildFact(ShardId child) { return "shard " + ToString(child) + " is split off"; }
std::string OperationFact(const sharding::Step& step) {
  return "an operation is to " + ToString(step);
}
std::string CancellationFact(kv::OperationId operation) {
  return "operation " + ToString(operation) + " is called off";
}

raft::RaftStatus RaftOf(const node::Node& node, ShardId shard) {
  node::NodeStatus status = node.Status();
  if (status.metadata.replica.has_value()) status.replicas.push_back(*status.metadata.replica);
  const auto replica = std::ranges::find(status.replicas, shard, &node::ReplicaStatus::shard);
  return replica == status.replicas.end() ? raft::RaftStatus() : replica->raft;
}

// A joint configuration counts as the one that follows it.
bool ShowsChange(const raft::Configuration& group, const raft::ConfigurationChange& change) {
  const auto votes = [&group](NodeId node) { return HasMemberOn(group.voters, node); };
  const auto learns = [&group](NodeId node) {
    return HasMemberOn(group.learners, node) || HasMemberOn(group.learners_next, node);
  };
  return std::ranges::all_of(change.add_voters, votes) &&
         std::ranges::all_of(change.add_learners, learns) &&
         std::ranges::all_of(change.demote, learns) && std::ranges::none_of(change.remove, votes) &&
         std::ranges::none_of(change.remove, learns);
}

}  // namespace

void OperatorJudge::OnNewest(ShardId shard, const storage::StateReader& state) {
  absl::StatusOr<kv::AppliedState> applied = kv::LoadApplied(state, shard);
  if (!applied.ok()) return;
  const ShardId child = applied->last_split.value_or(kv::ShardSplit()).child.shard;
  // The metadata shard names the children of recorded operations.
  if (!child.is_none() && child < kv::kFirstNamedShard) RequireCall(ChildFact(child));
  shards_[shard] = *std::move(applied);
  if (shard == kv::kMetadataShard) OnMetadata(state);
  for (const auto& [id, record] : metadata_.operations()) {
    if (!record.has_ended() && HasTakenEffect(record)) effective_.insert(id);
  }
  std::erase_if(calls_, [](const std::weak_ptr<Call>& call) { return call.expired(); });
  for (const std::weak_ptr<Call>& weak : calls_) {
    Call& call = *weak.lock();
    call.has_held = call.has_held || call.holds();
  }
}

void OperatorJudge::OnRemoved(ShardId shard, ReplicaId replica) {
  const auto state = shards_.find(shard);
  if (state != shards_.end() && state->second.configuration.IsMember(replica))
    record_.Fail("a member of shard " + ToString(shard) + " deletes its replica");
}

void OperatorJudge::OnMetadata(const storage::StateReader& state) {
  std::vector<kv::Row> rows;
  const auto row = state.NewIterator();
  for (row->Seek(kv::AllDataRowsBegin()); row->Valid() && row->key() < kv::AllDataRowsEnd();
       row->Next()) {
    const kv::DataRow data = kv::DecodeDataRow(row->value()).value();
    rows.push_back({.key = std::string(kv::UserKey(row->key())),
                    .value = std::string(data.value),
                    .version = data.version});
  }
  absl::StatusOr<kv::Metadata> metadata = kv::Metadata::Load(rows);
  if (!metadata.ok()) return record_.Fail("operator: " + metadata.status().ToString());
  metadata_ = *std::move(metadata);
  for (const auto& [node, listed] : metadata_.nodes()) {
    if (listed.duty != sharding::NodeDuty::kServe) RequireCall(DutyFact(node, listed.duty));
  }
  for (const auto& [id, record] : metadata_.operations()) JudgeOperation(record);
}

void OperatorJudge::JudgeOperation(const kv::OperationRecord& record) {
  const auto [known, is_new] = operations_.try_emplace(record.id, record);
  if (is_new && record.cause == node::kAskedFor) RequireCall(OperationFact(record.step));
  const kv::OperationRecord before = std::exchange(known->second, record);
  if (before == record) return;
  const std::string name =
      "operator: operation " + ToString(record.id) + ", " + ToString(before.step) + ", ";
  if (before.has_ended() || before.step != record.step)
    return record_.Fail(name + "has changed its step or its outcome");
  if (record.state == kv::OperationState::kCancelling) RequireCall(CancellationFact(record.id));
  if (record.state != kv::OperationState::kSucceeded) return;
  record_.Mark("check.operation_took_effect");
  if (!effective_.contains(record.id) && !HasTakenEffect(record))
    record_.Fail(name + "counts as a success, but its shard has committed no such change");
}

bool OperatorJudge::HasTakenEffect(const kv::OperationRecord& record) {
  const kv::AppliedState& shard = shards_[ShardOf(record.step)];
  if (const auto* split = std::get_if<sharding::SplitShard>(&record.step))
    return !shard.descriptor.slot_range.IsCutBy(split->at);
  raft::ConfigurationChange change;
  if (const NodeId to = node::TargetOf(record.step); !to.is_none()) change.add_voters = {to};
  if (const NodeId from = node::SourceOf(record.step); !from.is_none()) change.remove = {from};
  return !shard.configuration.IsJoint() && ShowsChange(shard.configuration, change);
}

void OperatorJudge::RequireCall(const std::string& fact) {
  caused_.insert(fact);
  if (causes_[fact] == 0) record_.Fail("operator: " + fact + ", but no accepted call asked for it");
}

std::shared_ptr<OperatorJudge::Call> OperatorJudge::Begin(std::string fact,
                                                          std::function<bool()> holds) {
  ++causes_[fact];
  const bool has_held = holds();
  const auto call = std::make_shared<Call>(Call{std::move(fact), std::move(holds), has_held});
  calls_.push_back(call);
  return call;
}

void OperatorJudge::End(Call& call, const absl::Status& answer) {
  if (std::exchange(call.is_answered, true)) record_.Fail("operator: a call gets two answers");
  if (IsRefusal(answer)) --causes_[call.fact];
  if (caused_.contains(call.fact)) RequireCall(call.fact);
  if (!answer.ok()) return;
  record_.Mark("check.operator_answer");
  if (!call.has_held && !call.holds())
    record_.Fail("operator: a node answers that " + call.fact + ", which is not committed");
}

OperatorJudge::Done OperatorJudge::Judged(std::string fact, std::function<bool()> holds,
                                          Done done) {
  return [this, call = Begin(std::move(fact), std::move(holds)),
          done = std::move(done)](absl::Status answer) mutable {
    End(*call, answer);
    done(std::move(answer));
  };
}

// A batch may apply several changes, so the committed configuration can be a later one.
void OperatorJudge::ChangeMembership(node::Node& node, ShardId shard,
                                     const raft::ConfigurationChange& change, Done done) {
  const auto proposed = std::make_shared<std::optional<raft::RaftStatus>>();
  const auto holds = [this, shard, proposed] {
    if (!proposed->has_value()) return false;
    const kv::AppliedState& state = shards_[shard];
    const raft::RaftStatus& raft = **proposed;
    if (state.configuration_index != raft.configuration_index)
      return state.configuration_index > raft.configuration_index;
    return state.configuration == raft.configuration && !state.configuration.IsJoint();
  };
  const auto is_refused = std::make_shared<bool>(false);
  const LogIndex before = RaftOf(node, shard).configuration_index;
  node.ChangeMembership(shard, change,
                        Judged("the members of shard " + ToString(shard) + " have changed", holds,
                               [is_refused, done = std::move(done)](absl::Status answer) mutable {
                                 *is_refused = !answer.ok();
                                 done(std::move(answer));
                               }));
  const raft::RaftStatus& raft = proposed->emplace(RaftOf(node, shard));
  if (*is_refused ? raft.configuration_index != before : !ShowsChange(raft.configuration, change))
    record_.Fail("operator: shard " + ToString(shard) + " proposes what it has not accepted");
}

// The answer only says that the transfer has begun.
void OperatorJudge::TransferLeadership(node::Node& node, ShardId shard, NodeId target, Done done) {
  node.TransferLeadership(
      shard, target, [=, this, &node, done = std::move(done)](absl::Status answer) mutable {
        if (answer.ok() && RaftOf(node, shard).transfer_target.node != target)
          record_.Fail("operator: shard " + ToString(shard) + " has not begun its transfer");
        done(std::move(answer));
      });
}

void OperatorJudge::SplitShard(node::Node& node, ShardId shard, const kv::SplitShard& split,
                               Done done) {
  const auto holds = [this, shard, split] {
    return caused_.contains(ChildFact(split.child)) &&
           !shards_[shard].descriptor.slot_range.Contains(split.at);
  };
  node.SplitShard(shard, split, Judged(ChildFact(split.child), holds, std::move(done)));
}

void OperatorJudge::SetNodeDuty(node::Node& node, NodeId whose, sharding::NodeDuty duty,
                                Done done) {
  const auto holds = [this, whose, duty] {
    return metadata_.nodes().contains(whose) && metadata_.nodes().at(whose).duty == duty;
  };
  node.SetNodeDuty(whose, duty, Judged(DutyFact(whose, duty), holds, std::move(done)));
}

void OperatorJudge::BeginOperation(node::Node& node, const sharding::Step& step, Begun done) {
  const auto id = std::make_shared<kv::OperationId>();
  const auto holds = [this, id, step] {
    return operations_.contains(*id) && operations_.at(*id).step == step;
  };
  node.BeginOperation(step,
                      [this, id, call = Begin(OperationFact(step), holds),
                       done = std::move(done)](absl::StatusOr<kv::OperationId> begun) mutable {
                        if (begun.ok()) *id = *begun;
                        End(*call, begun.status());
                        done(std::move(begun));
                      });
}

void OperatorJudge::CancelOperation(node::Node& node, kv::OperationId operation, Done done) {
  const auto holds = [this, operation] { return caused_.contains(CancellationFact(operation)); };
  node.CancelOperation(operation, Judged(CancellationFact(operation), holds, std::move(done)));
}

void OperatorJudge::ChangeSettings(node::Node& node, const sharding::SettingsChange& change,
                                   node::SettingsDone done) {
  const auto holds = [this, change] {
    return change.AppliedTo(metadata_.settings()) == metadata_.settings();
  };
  node.ChangeSettings(change,
                      [this, call = Begin("the settings have changed", holds),
                       done = std::move(done)](absl::StatusOr<sharding::ClusterSettings> settings) {
                        End(*call, settings.status());
                        done(std::move(settings));
                      });
}

}  // namespace flotilla::simulation
