// What operators ask of the directory's leader: duties, operations and plans.
#include <algorithm>
#include <memory>
#include <utility>

#include "node/api/errors.h"
#include "node/cluster_directory.h"
#include "node/placement/plan_basis.h"

namespace flotilla::node {

absl::Status ClusterDirectory::NotTheDirectorysLeader() const {
  const NodeId leader = DirectoryLeader();
  // A node that was elected just now has yet to read the directory.
  return NotForThisNode(leader.is_none() || leader == context_.options.node
                            ? "the metadata shard has no leader"
                            : "node " + ToString(leader) +
                                  " leads the metadata shard, not this one");
}

void ClusterDirectory::SetNodeDuty(NodeId node, sharding::NodeDuty duty,
                                   absl::AnyInvocable<void(absl::Status)> done) {
  if (keeper_.directory() == nullptr) return done(NotTheDirectorysLeader());
  keeper_.Change(
      [node, duty](const kv::Directory& directory) -> absl::StatusOr<kv::DirectoryChange> {
        const auto known = directory.nodes().find(node);
        if (known == directory.nodes().end()) {
          return absl::NotFoundError("the cluster has no node " + ToString(node));
        }
        kv::DirectoryChange change;
        if (known->second.duty == duty) return change;
        change.nodes = {known->second};
        change.nodes[0].duty = duty;
        return change;
      },
      [done = std::make_shared<absl::AnyInvocable<void(absl::Status)>>(std::move(done))](
          const absl::Status& status) { (*done)(status); });
}

absl::StatusOr<std::vector<OperationStatus>> ClusterDirectory::Operations() const {
  if (keeper_.directory() == nullptr) return NotTheDirectorysLeader();
  const WallTime now = context_.env.clock.WallNow();
  std::vector<OperationStatus> operations;
  for (const auto& [id, record] : keeper_.directory()->operations()) {
    const Duration since = (record.has_ended() ? record.ended : now) - record.begun;
    OperationStatus& operation = operations.emplace_back();
    operation = {.record = record, .since = std::max(since, Duration(0)), .progress = {}};
    const auto step = balancer_.under_way().find(ShardOf(record.step));
    if (step == balancer_.under_way().end() || step->second.operation != id) continue;
    operation.progress = ProgressOf(step->second);
  }
  return operations;
}

void ClusterDirectory::BeginOperation(
    const sharding::Step& step, absl::AnyInvocable<void(absl::StatusOr<kv::OperationId>)> done) {
  if (keeper_.directory() == nullptr || DirectoryReplica() == nullptr) {
    return done(NotTheDirectorysLeader());
  }
  const absl::StatusOr<kv::OperationRecord> asked =
      balancer_.Asked(step, ReportsForBalancer(*keeper_.directory()));
  if (!asked.ok()) return done(asked.status());
  struct Begun {
    absl::AnyInvocable<void(absl::StatusOr<kv::OperationId>)> done;
    kv::OperationId id;
  };
  const auto begun = std::make_shared<Begun>(Begun{std::move(done), {}});
  keeper_.Change(
      [begun, asked = *asked, now = context_.env.clock.WallNow()](const kv::Directory& directory) {
        absl::StatusOr<kv::DirectoryChange> change = directory.Begin(asked, now);
        if (change.ok()) begun->id = change->operations.back().id;
        return change;
      },
      [begun](const absl::Status& status) {
        begun->done(status.ok() ? absl::StatusOr<kv::OperationId>(begun->id) : status);
      });
}

void ClusterDirectory::CancelOperation(kv::OperationId operation,
                                       absl::AnyInvocable<void(absl::Status)> done) {
  if (keeper_.directory() == nullptr) return done(NotTheDirectorysLeader());
  keeper_.Change(
      [operation](const kv::Directory& directory) { return directory.Cancel(operation); },
      [done = std::make_shared<absl::AnyInvocable<void(absl::Status)>>(std::move(done))](
          const absl::Status& status) { (*done)(status); });
}

void ClusterDirectory::PlanChanges(const std::vector<DutyChange>& changes,
                                   absl::AnyInvocable<void(absl::StatusOr<PlanPreview>)> done) {
  if (keeper_.directory() == nullptr || DirectoryReplica() == nullptr) {
    return done(NotTheDirectorysLeader());
  }
  // This bounds the computation that callers can cause.
  if (previewing_) return done(absl::ResourceExhaustedError("another plan is being made"));
  const absl::StatusOr<kv::Directory> directory = WithDuties(*keeper_.directory(), changes);
  if (!directory.ok()) return done(directory.status());
  absl::StatusOr<PlanBasis> basis =
      balancer_.Basis(ReportsForBalancer(*directory), ReplicasWanted());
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
