#include "node/placement/balancer.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/limit.h"
#include "base/status_macros.h"
#include "node/placement/removal_check.h"
#include "node/placement/requested_step.h"
#include "node/placement/split_reason.h"

namespace flotilla::node {

namespace {

FLOTILLA_LIMIT(Duration, kLookInterval, 200ms, 50ms);
// A look costs time for every shard, so a large cluster at rest gets fewer. The longest interval
// still sees every window of the load.
constexpr Duration kRestPerShard = std::chrono::microseconds(250);
FLOTILLA_LIMIT(Duration, kLongestRest, 1s, 200ms);
// The delay before an abandoned step is retried: the cause may persist.
FLOTILLA_LIMIT(Duration, kAvoidance, 1min, 2s);
// A leader that was moved because of load stays for this many load spans.
FLOTILLA_LIMIT(int, kSettledSpans, 20, 10);
// A shard whose load is still unknown after this many load spans causes a warning.
FLOTILLA_LIMIT(int, kUnmeasuredSpans, 10, 2);
// A transaction holds 256 operations (kv::Limits). That covers this many begins, this many ends,
// and the deletion of one old record for each end.
FLOTILLA_LIMIT(size_t, kMaxNews, 60, 1);

bool IsHandOver(const sharding::Step& step) {
  return std::holds_alternative<sharding::TransferLeader>(step);
}

// Compares the wall clocks of two nodes, which may differ. Correctness does not depend on it.
bool WasCalledOff(const kv::OperationRecord& record, WallTime now) {
  const Duration ago = std::chrono::abs(now - record.ended);
  return record.state == kv::OperationState::kCancelled && ago < kCancelledFor;
}

// `view` comes from ViewOf(), which sorts shards by id. Returns null if the shard is missing.
sharding::ShardView* FindIn(sharding::ClusterView& view, ShardId shard) {
  const auto found = std::lower_bound(
      view.shards.begin(), view.shards.end(), shard,
      [](const sharding::ShardView& listed, ShardId id) { return listed.shard < id; });
  return found != view.shards.end() && found->shard == shard ? &*found : nullptr;
}

// Stops the planner from choosing this step or an equivalent one.
void RuleOut(const sharding::Step& step, sharding::ShardView& shard) {
  if (const NodeId to = TargetOf(step); !to.is_none()) {
    shard.avoided.push_back(to);
  } else if (std::holds_alternative<sharding::SplitShard>(step)) {
    shard.kept_whole = true;
  } else {
    for (sharding::ReplicaView& replica : shard.replicas) {
      if (replica.node == SourceOf(step)) replica.kept = true;
    }
  }
}

absl::Status NotHeardAll() {
  return absl::UnavailableError(
      "the metadata shard's leader is new, and still collects the nodes' reports");
}

kv::OperationRecord RecordOf(const sharding::Step& step, std::string_view cause,
                             const sharding::ShardClaim& shard) {
  kv::OperationRecord record;
  record.step = step;
  record.cause = std::string(cause);
  record.shard_version = shard.descriptor.version;
  record.configuration = shard.configuration.index;
  record.voters = CountVoters(shard);
  return record;
}

// Whether an operator requested the step after this node became the metadata leader. Uses wall
// clocks, so it is only for logging.
bool IsYoung(const kv::OperationRecord& record, const ClusterReports& reports) {
  const Duration age = reports.wall_now - record.begun;
  return record.cause == kAskedFor && age < reports.now - reports.leading_since;
}

StepUnderWay UnderWay(const kv::OperationRecord& record, MonoTime now) {
  StepUnderWay under_way;
  under_way.step = record.step;
  under_way.begun = now;
  under_way.advanced_at = now;
  under_way.shard_version = record.shard_version;
  under_way.configuration = record.configuration;
  under_way.voters = record.voters;
  under_way.cause = record.cause;
  return under_way;
}

// Other moves or writes may take the room after a step has begun. Its learner then refuses every
// snapshot, and keeps the shard from a node that has room.
std::optional<StepEnd> EndWithoutRoom(const StepUnderWay& under_way, const ShardReport& shard,
                                      const ClusterReports& reports) {
  FLOTILLA_LIMIT(Duration, kWaitForRoom, 30s, 5s);
  const NodeId to = TargetOf(under_way.step);
  const bool is_stalled = std::ranges::any_of(shard.learners, [to](const LearnerProgress& learner) {
    return learner.node == to && learner.bytes_done == 0;
  });
  if (!is_stalled || std::ranges::count(shard.caught_up, to) > 0 ||
      under_way.cancelled.has_value() || reports.now - under_way.advanced_at < kWaitForRoom) {
    return std::nullopt;
  }
  const absl::Status room = CheckRoom(to, shard, reports, /*copies=*/{});
  if (room.ok()) return std::nullopt;
  return StepEnd{kv::OperationState::kFailed, std::string(StdView(room.message()))};
}

}  // namespace

void Balancer::Tick(const ClusterReports& reports, uint32_t replicas) {
  // Live and dead nodes look alike until all live ones have had time to report.
  if (reports.now < next_look_ || !HasHeardAll(reports)) return;
  next_look_ = reports.now + kLookInterval;
  BeginAnew(reports.leading_since);
  const Shards shards = ShardsIn(reports);
  TakeUp(reports, shards);
  Measure(shards, reports.now);
  loads_.Note(shards, reports.now);
  NoteUnmeasured(reports, shards);
  NoteDivergent(shards, reports.now);
  EndSteps(reports, shards, replicas);
  // Plan only when everything is recorded. Otherwise the view would count an abandoned step as
  // done, or the room that a requested step takes as free.
  if (options_.plans && !recording_ && news_.empty() && !reports.has_unrecorded_steps) {
    const sharding::ClusterView view = View(reports, shards, replicas);
    AdoptLearners(reports, shards, view);
    if (news_.empty()) BeginSteps(reports, shards, view);
  }
  Record(reports.wall_now);
  SendOrders(reports, shards, replicas);
  ForgetNodes(reports, shards);
  const Duration rest = std::min(kRestPerShard * static_cast<int64_t>(shards.size()), kLongestRest);
  if (under_way_.empty() && rest > kLookInterval) next_look_ = reports.now + rest;
}

void Balancer::Forget() {
  under_way_.clear();
  news_ = {};
  recording_ = false;
  next_look_ = {};
}

void Balancer::BeginAnew(MonoTime leading_since) {
  if (std::exchange(leading_since_, leading_since) == leading_since) return;
  avoided_.clear();
  loads_.Forget();
  unmeasured_.clear();
  settled_.clear();
}

absl::StatusOr<PlanBasis> Balancer::Basis(const ClusterReports& reports, uint32_t replicas) const {
  const auto& operations = reports.metadata.operations();
  const bool knows_all =
      std::all_of(operations.begin(), operations.end(), [this](const auto& each) {
        return each.second.has_ended() || under_way_.contains(ShardOf(each.second.step));
      });
  if (!HasHeardAll(reports) || !knows_all) return NotHeardAll();
  PlanBasis basis = BasisOf(View(reports, ShardsIn(reports), replicas), under_way_);
  basis.planner = options_.planner;
  basis.begins = options_.plans;
  return basis;
}

absl::StatusOr<kv::OperationRecord> Balancer::Asked(const sharding::Step& step,
                                                    const ClusterReports& reports) const {
  if (!HasHeardAll(reports)) return NotHeardAll();
  const Shards shards = ShardsIn(reports);
  const auto shard = shards.find(ShardOf(step));
  if (shard == shards.end()) {
    return absl::NotFoundError("there is no shard " + ToString(ShardOf(step)));
  }
  const sharding::ShardClaim& claim = shard->second.claim;
  const kv::OperationRecord* const running = reports.metadata.Running(shard->first);
  // Skip the check for a step that is already running: it has changed the state being checked.
  if (running == nullptr || running->step != step) {
    FLOTILLA_RETURN_IF_ERROR(CheckRequestedStep(step, shard->second, reports.metadata,
                                                [&](NodeId node) { return IsUp(node, reports); }));
    FLOTILLA_RETURN_IF_ERROR(CheckRoom(step, shard->second, reports,
                                       UnreportedCopies(reports, shards), options_.down_after));
  }
  return RecordOf(step, kAskedFor, claim);
}

void Balancer::TakeUp(const ClusterReports& reports, const Shards& shards) {
  DropEnded(reports.metadata);
  for (const auto& [id, record] : reports.metadata.operations()) {
    if (!record.has_ended()) TakeUp(record, reports, shards);
  }
  if (recording_) return;
  // Drop the steps whose record the metadata shard refused or failed to write.
  std::erase_if(under_way_, [](const auto& each) {
    return each.second.operation.is_none() && !IsHandOver(each.second.step);
  });
}

void Balancer::TakeUp(const kv::OperationRecord& record, const ClusterReports& reports,
                      const Shards& shards) {
  const MonoTime now = reports.now;
  const ShardId shard = ShardOf(record.step);
  const auto known = under_way_.find(shard);
  const bool begun_here = known != under_way_.end() && known->second.operation.is_none() &&
                          known->second.step == record.step;
  const bool is_new =
      known == under_way_.end() || (known->second.operation != record.id && !begun_here);
  if (is_new) under_way_[shard] = UnderWay(record, now);
  if (is_new && !IsYoung(record, reports)) {
    logger_.Info("operation_resumed", {{"operation", record.id}, {"step", ToString(record.step)}});
  } else if (is_new || begun_here) {
    logger_.Info(
        "step_begun",
        {{"operation", record.id}, {"step", ToString(record.step)}, {"cause", record.cause}});
  }
  StepUnderWay& under_way = under_way_[shard];
  under_way.operation = record.id;
  under_way.child = record.child;
  if (record.state == kv::OperationState::kCancelling && !under_way.cancelled.has_value()) {
    const auto found = shards.find(shard);
    const bool known_shard = found != shards.end();
    under_way.cancelled = {
        .at = now,
        .configuration = known_shard ? found->second.claim.configuration.index : LogIndex()};
    logger_.Info("operation_cancelling",
                 {{"operation", record.id}, {"step", ToString(record.step)}});
  }
}

void Balancer::DropEnded(const kv::Metadata& metadata) {
  std::erase_if(under_way_, [&](const auto& each) {
    const StepUnderWay& under_way = each.second;
    if (under_way.operation.is_none()) return false;
    const auto record = metadata.operations().find(under_way.operation);
    if (record != metadata.operations().end() && !record->second.has_ended()) return false;
    const bool known = record != metadata.operations().end();
    const kv::OperationState state = known ? record->second.state : kv::OperationState::kFailed;
    logger_.Info("step_ended", {{"operation", under_way.operation},
                                {"step", ToString(under_way.step)},
                                {"done", state == kv::OperationState::kSucceeded},
                                {"state", std::string(ToString(state))},
                                {"reason", known ? record->second.reason : ""}});
    return true;
  });
}

void Balancer::Measure(const Shards& shards, MonoTime now) {
  for (auto& [id, under_way] : under_way_) {
    const auto shard = shards.find(id);
    if (shard == shards.end()) continue;
    under_way.shard_bytes = shard->second.claim.counters.bytes;
    for (const LearnerProgress& learner : shard->second.learners) {
      if (learner.node != TargetOf(under_way.step)) continue;
      if (under_way.meter.Note(learner, now)) under_way.advanced_at = now;
    }
  }
}

bool Balancer::IsUp(NodeId node, const ClusterReports& reports) const {
  return !DowntimeOf(node, reports, options_.down_after).has_value();
}

sharding::ClusterView Balancer::View(const ClusterReports& reports, const Shards& shards,
                                     uint32_t replicas) const {
  sharding::ClusterView view = ViewOf(reports, shards, under_way_, replicas, options_.down_after);
  for (const auto& [id, record] : reports.metadata.operations()) {
    if (!WasCalledOff(record, reports.wall_now)) continue;
    if (auto* shard = FindIn(view, ShardOf(record.step))) RuleOut(record.step, *shard);
  }
  for (const auto& [tried, until] : avoided_) {
    if (auto* shard = FindIn(view, tried.first)) shard->avoided.push_back(tried.second);
  }
  for (const auto& [id, until] : divergent_) {
    if (auto* shard = FindIn(view, id)) shard->divergent = true;
  }
  Weigh(view);
  return view;
}

// Nobody reports the alarm while a shard changes its leader, so it is remembered for longer.
void Balancer::NoteDivergent(const Shards& shards, MonoTime now) {
  FLOTILLA_LIMIT(Duration, kRemembered, 1min, 5s);
  std::erase_if(divergent_, [now](const auto& alarm) { return now >= alarm.second; });
  for (const auto& [id, shard] : shards) {
    if (shard.divergent) divergent_[id] = now + kRemembered;
  }
}

void Balancer::NoteUnmeasured(const ClusterReports& reports, const Shards& shards) {
  for (const auto& [id, shard] : shards) {
    const NodeId leader = shard.claim.leader.node;
    // A leader that is down sends no load. The metadata shard's own load comes from the nodes and
    // is left out of balancing.
    const bool is_awaited = id != kv::kMetadataShard && !leader.is_none() && IsUp(leader, reports);
    if (!is_awaited || loads_.Steady(id).has_value()) {
      unmeasured_.erase(id);
      continue;
    }
    const MonoTime limit = reports.now + kUnmeasuredSpans * options_.load_span;
    MonoTime& warn_at = unmeasured_.try_emplace(id, limit).first->second;
    if (reports.now < warn_at) continue;
    warn_at = MonoTime::max();
    logger_.Warning("load_unknown", {{"shard", id}, {"leader", leader}});
  }
}

uint64_t Balancer::SplitLoad(const sharding::ClusterView& view) const {
  const uint64_t limit = options_.planner.split_load;
  if (limit == 0 || !options_.splits_only_hot_shards) return limit;
  // Leaders can be balanced well enough once no shard has more than a third of a node's share.
  uint64_t total = 0;
  for (const sharding::ShardView& shard : view.shards) {
    // Just after a split, the load of both halves is unknown.
    total += loads_.Recent(shard.shard).value_or(shard.shard == kv::kMetadataShard ? 0 : limit);
  }
  return std::max(limit, total / (3 * std::max<size_t>(view.nodes.size(), 1)));
}

void Balancer::Weigh(sharding::ClusterView& view) const {
  const uint64_t limit = SplitLoad(view);
  for (sharding::ShardView& shard : view.shards) {
    if (shard.shard == kv::kMetadataShard) continue;
    if (limit > 0 && loads_.Recent(shard.shard).value_or(0) > limit) {
      shard.divisible_load = loads_.Divisible(shard.shard);
      std::ranges::copy(loads_.Samples(shard.shard), std::back_inserter(shard.samples));
      std::ranges::stable_sort(shard.samples, {}, &sharding::SlotSample::slot);
    }
    shard.leader_settled = settled_.contains(shard.shard);
    if (unmeasured_.empty()) shard.load = loads_.Steady(shard.shard).value_or(0);
  }
}

void Balancer::EndSteps(const ClusterReports& reports, const Shards& shards, uint32_t replicas) {
  std::erase_if(avoided_, [&](const auto& avoided) { return reports.now >= avoided.second; });
  std::erase_if(settled_, [&](const auto& settled) { return reports.now >= settled.second; });
  std::vector<ShardId> gone;
  for (auto& [id, under_way] : under_way_) {
    const bool hand_over = IsHandOver(under_way.step);
    // A step begins only once it is recorded. If a write is in flight, a later pass checks it.
    const bool writable = !recording_ && news_.ended.size() < kMaxNews;
    if (!hand_over && (under_way.operation.is_none() || under_way.ending || !writable)) continue;
    const auto found = shards.find(id);
    std::optional<StepEnd> end =
        EndOf(under_way, found == shards.end() ? nullptr : &found->second, reports.now,
              [&](NodeId node) { return IsUp(node, reports); });
    if (!end.has_value()) {
      end = CheckRemoval(under_way, found->second, reports, replicas, options_.down_after).end;
    }
    if (!end.has_value()) end = EndWithoutRoom(under_way, found->second, reports);
    if (!end.has_value()) continue;
    if (hand_over) gone.push_back(id);
    End(id, under_way, *std::move(end), reports.now);
  }
  for (const ShardId id : gone) under_way_.erase(id);
}

void Balancer::End(ShardId shard, StepUnderWay& under_way, StepEnd end, MonoTime now) {
  const bool done = end.state == kv::OperationState::kSucceeded;
  const NodeId to = BeneficiaryOf(under_way.step);
  if (!done && !to.is_none()) avoided_[{shard, to}] = now + kAvoidance;
  if (IsHandOver(under_way.step)) {
    logger_.Info("step_ended", {{"step", ToString(under_way.step)}, {"done", done}});
    return;
  }
  under_way.ending = true;
  news_.ended.push_back(
      {.id = under_way.operation, .state = end.state, .reason = std::move(end.reason)});
}

// Takes over learners that an operator added or an abandoned operation left behind. A useful one is
// promoted; if that makes one voter too many, the planner picks one to remove.
void Balancer::AdoptLearners(const ClusterReports& reports, const Shards& shards,
                             const sharding::ClusterView& view) {
  for (const sharding::ShardView& shard : view.shards) {
    if (under_way_.contains(shard.shard)) continue;
    for (const sharding::ReplicaView& replica : shard.replicas) {
      const NodeId node = replica.node;
      if (replica.role != sharding::ReplicaRole::kLearner) continue;
      sharding::Step step = sharding::AddReplica{.shard = shard.shard, .to = node};
      if (shard.Avoids(node) || !IsUp(node, reports) ||
          IsAbandonedLearner(shard.shard, node, reports.metadata.operations())) {
        step = sharding::RemoveReplica{.shard = shard.shard, .from = node};
      }
      Begin(step, "adopted", shards.at(shard.shard), reports.now);
      break;
    }
  }
}

void Balancer::BeginSteps(const ClusterReports& reports, const Shards& shards,
                          const sharding::ClusterView& view) {
  // The limit for each node protects the nodes, so that for the cluster may grow with their number.
  sharding::PlannerOptions planner = options_.planner;
  planner.max_moves = std::max(planner.max_moves, static_cast<uint32_t>(view.nodes.size()));
  const sharding::Plan plan = sharding::MakePlan(view, planner);
  CopyBytes copies = UnreportedCopies(reports, shards);
  for (size_t i = 0; i < plan.at_once; ++i) {
    const auto& [step, cause] = plan.steps[i];
    const ShardReport& shard = shards.at(ShardOf(step));
    // The planner checks only that each copy fits by itself. The next plan takes the steps begun
    // here into account, and finds other targets for the rest.
    if (i > 0 && !CheckRoom(step, shard, reports, copies, options_.down_after).ok()) return;
    AddCopies(step, shard, copies);
    Begin(step, ToString(cause), shard, reports.now,
          SplitReason(plan.steps[i], view, options_.planner));
    if (cause == sharding::Cause::kLoadBalance) {
      settled_[ShardOf(step)] = reports.now + kSettledSpans * options_.load_span;
    }
  }
}

void Balancer::Begin(const sharding::Step& step, std::string_view cause, const ShardReport& shard,
                     MonoTime now, std::string reason) {
  const bool hand_over = IsHandOver(step);
  if (!hand_over && news_.begun.size() == kMaxNews) return;
  kv::OperationRecord record = RecordOf(step, cause, shard.claim);
  record.reason = std::move(reason);
  under_way_[ShardOf(step)] = UnderWay(record, now);
  if (hand_over) {
    logger_.Info("step_begun", {{"step", ToString(record.step)}, {"cause", record.cause}});
  } else {
    news_.begun.push_back(std::move(record));
  }
}

void Balancer::Record(WallTime now) {
  if (recording_ || news_.empty()) return;
  recording_ = true;
  news_.at = now;
  port_.record(std::exchange(news_, {}), lifetime_.Guard([this](bool ok) { OnRecorded(ok); }));
}

void Balancer::OnRecorded(bool ok) {
  recording_ = false;
  next_look_ = {};  // act on the recorded steps at once
  if (ok) return;
  // The metadata shard will show whether the write took effect. Until then, keep checking the
  // steps.
  for (auto& [shard, under_way] : under_way_) under_way.ending = false;
}

void Balancer::SendOrders(const ClusterReports& reports, const Shards& shards, uint32_t replicas) {
  const auto is_up = [&](NodeId node) { return IsUp(node, reports); };
  for (const auto& [id, under_way] : under_way_) {
    const auto shard = shards.find(id);
    if (shard == shards.end()) continue;
    // A hand-over of the metadata shard would lose the record of the steps that were planned with
    // it.
    if (id == kv::kMetadataShard && IsHandOver(under_way.step) && recording_) continue;
    // A step that has ended may still be waiting for its turn to be recorded.
    if (EndOf(under_way, &shard->second, reports.now, is_up).has_value()) continue;
    if (!CheckRemoval(under_way, shard->second, reports, replicas, options_.down_after).is_safe) {
      continue;
    }
    const std::optional<ShardOrder> order = NextOrder(under_way, shard->second, is_up);
    if (order.has_value()) port_.send(shard->second.claim.leader.node, *order);
  }
}

void Balancer::ForgetNodes(const ClusterReports& reports, const Shards& shards) {
  // The metadata shard itself may need the node.
  if (!shards.contains(kv::kMetadataShard)) return;
  for (const auto& [node, record] : reports.metadata.nodes()) {
    if (record.duty != sharding::NodeDuty::kLeave) continue;
    if (SilenceOf(node, reports) <= options_.gone_after) continue;
    const bool empty = std::none_of(shards.begin(), shards.end(), [id = node](const auto& shard) {
      return shard.second.claim.configuration.On(id) != nullptr;
    });
    if (empty) port_.forget(node);
  }
}

}  // namespace flotilla::node
