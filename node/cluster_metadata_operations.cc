// What operators ask of the metadata leader: duties, operations and plans.
#include <algorithm>
#include <memory>
#include <utility>

#include "base/status_macros.h"
#include "node/api/errors.h"
#include "node/cluster_metadata.h"
#include "node/placement/plan_basis.h"

namespace flotilla::node {

absl::Status ClusterMetadata::NotTheDirectorysLeader() const {
  const NodeId leader = MetadataLeader();
  // A node that was elected just now has yet to read the metadata shard.
  return NotForThisNode(leader.is_none() || leader == context_.options.node
                            ? "the metadata shard has no leader"
                            : "node " + ToString(leader) +
                                  " leads the metadata shard, not this one");
}

void ClusterMetadata::SetNodeDuty(NodeId node, sharding::NodeDuty duty,
                                  absl::AnyInvocable<void(absl::Status)> done) {
  if (keeper_.metadata() == nullptr) return done(NotTheDirectorysLeader());
  keeper_.Change(
      [node, duty](const kv::Metadata& metadata) -> absl::StatusOr<kv::MetadataChange> {
        const auto known = metadata.nodes().find(node);
        if (known == metadata.nodes().end()) {
          return absl::NotFoundError("the cluster has no node " + ToString(node));
        }
        kv::MetadataChange change;
        // Even the same duty is written, because this leader may be deposed.
        change.nodes = {known->second};
        change.nodes[0].duty = duty;
        return change;
      },
      [done = std::make_shared<absl::AnyInvocable<void(absl::Status)>>(std::move(done))](
          const absl::Status& status) { (*done)(status); });
}

absl::StatusOr<std::vector<OperationStatus>> ClusterMetadata::Operations() const {
  if (keeper_.metadata() == nullptr) return NotTheDirectorysLeader();
  const WallTime now = context_.env.clock.WallNow();
  std::vector<OperationStatus> operations;
  for (const auto& [id, record] : keeper_.metadata()->operations()) {
    const Duration since = (record.has_ended() ? record.ended : now) - record.begun;
    OperationStatus& operation = operations.emplace_back();
    operation = {.record = record, .since = std::max(since, Duration(0)), .progress = {}};
    const auto step = balancer_.under_way().find(ShardOf(record.step));
    if (step == balancer_.under_way().end() || step->second.operation != id) continue;
    operation.progress = ProgressOf(step->second);
  }
  return operations;
}

void ClusterMetadata::BeginOperation(
    const sharding::Step& step, absl::AnyInvocable<void(absl::StatusOr<kv::OperationId>)> done) {
  if (keeper_.metadata() == nullptr) return done(NotTheDirectorysLeader());
  struct Begun {
    absl::AnyInvocable<void(absl::StatusOr<kv::OperationId>)> done;
    kv::OperationId id;
  };
  const auto begun = std::make_shared<Begun>(Begun{std::move(done), {}});
  ++unrecorded_steps_;
  keeper_.Change(
      // The step is checked only in its turn, so that the steps requested before it count.
      [this, begun, step](const kv::Metadata& metadata) -> absl::StatusOr<kv::MetadataChange> {
        if (MetadataReplica() == nullptr) return NotTheDirectorysLeader();
        const ClusterReports reports = ReportsForBalancer(metadata);
        FLOTILLA_ASSIGN_OR_RETURN(const kv::OperationRecord asked, balancer_.Asked(step, reports));
        absl::StatusOr<kv::MetadataChange> change = metadata.Begin(asked, reports.wall_now);
        if (change.ok()) begun->id = change->operations.back().id;
        return change;
      },
      [this, begun](const absl::Status& status) {
        --unrecorded_steps_;
        begun->done(status.ok() ? absl::StatusOr<kv::OperationId>(begun->id) : status);
      });
}

void ClusterMetadata::CancelOperation(kv::OperationId operation,
                                      absl::AnyInvocable<void(absl::Status)> done) {
  if (keeper_.metadata() == nullptr) return done(NotTheDirectorysLeader());
  keeper_.Change([operation](const kv::Metadata& metadata) { return metadata.Cancel(operation); },
                 [done = std::make_shared<absl::AnyInvocable<void(absl::Status)>>(std::move(done))](
                     const absl::Status& status) { (*done)(status); });
}

void ClusterMetadata::PlanChanges(const std::vector<DutyChange>& changes,
                                  absl::AnyInvocable<void(absl::StatusOr<PlanPreview>)> done) {
  if (keeper_.metadata() == nullptr || MetadataReplica() == nullptr) {
    return done(NotTheDirectorysLeader());
  }
  // This bounds the computation that callers can cause.
  if (previewing_) return done(absl::ResourceExhaustedError("another plan is being made"));
  const absl::StatusOr<kv::Metadata> metadata = WithDuties(*keeper_.metadata(), changes);
  if (!metadata.ok()) return done(metadata.status());
  absl::StatusOr<PlanBasis> basis =
      balancer_.Basis(ReportsForBalancer(*metadata), ReplicasWanted());
  if (!basis.ok()) return done(basis.status());
  struct Job {
    const PlanBasis basis;
    PlanPreview preview;
  };
  const auto job = std::make_shared<Job>(Job{*std::move(basis), {}});
  previewing_ = true;
  preview_.Run([job] { job->preview = PreviewOf(job->basis); },
               [this, job, done = std::move(done)]() mutable {
                 previewing_ = false;
                 done(std::move(job->preview));
               });
}

}  // namespace flotilla::node
