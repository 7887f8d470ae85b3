// Executes the planner's plans on the node that leads the metadata shard. It inspects the cluster,
// starts the most urgent steps, and resends the next order to each shard's leader until the
// leader's reports show that the step is done.
//
//   planned --> its record is being written --> under way --> its end is being written --> gone
//
// Every step except a leadership transfer is an operation: the metadata shard records it from
// before the first order until it has ended. The metadata shard is the CA on what is running. A new
// leader resumes the operations it finds there, and a leader that failed to record a begin or an
// end reads the metadata shard again.
#ifndef FLOTILLA_NODE_PLACEMENT_BALANCER_H_
#define FLOTILLA_NODE_PLACEMENT_BALANCER_H_

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "base/lifetime.h"
#include "base/limit.h"
#include "base/logger.h"
#include "kv/metadata/metadata.h"
#include "node/peer/shard_order.h"
#include "node/placement/cluster_watch.h"
#include "node/placement/load_watch.h"
#include "node/placement/plan_basis.h"
#include "node/placement/step_end.h"
#include "sharding/planner/planner.h"

namespace flotilla::node {

// The planner avoids the step of a cancelled operation for this long.
FLOTILLA_LIMIT(Duration, kCancelledFor, 10min, 5s);

struct BalancerOptions {
  sharding::PlannerOptions planner;
  // A node that has not reported for so long is down.
  Duration down_after = std::chrono::seconds(5);
  // A node that left and is silent for so long is gone, and not just being restarted.
  Duration gone_after = std::chrono::seconds(15);
  // The period over which load is averaged (node/placement/load_watch.h).
  Duration load_span = std::chrono::seconds(30);
  // Whether the balancer starts steps of its own. It continues running steps either way.
  bool plans = true;
  // Whether a split by load also needs a shard that is hot compared to the others. An even load,
  // such as an import, gains nothing from more shards on the same nodes.
  bool splits_only_hot_shards = false;
};

class Balancer {
 public:
  struct Port {
    std::function<void(NodeId leader, const ShardOrder& order)> send;
    // Records begun and ended operations in the metadata shard. `done` reports whether they are
    // durable.
    std::function<void(kv::OperationNews news, std::function<void(bool ok)> done)> record;
    // Called when a leaving node has lost its last replica and has gone silent.
    std::function<void(NodeId node)> forget;
  };

  Balancer(const BalancerOptions& options, Logger& logger, Port port)
      : options_(options), logger_(logger), port_(std::move(port)), loads_(options.load_span) {}

  // Replaces the options, except for `load_span`.
  void Configure(const BalancerOptions& options) { options_ = options; }
  // Call on every tick while this node leads the metadata shard and has loaded it. `replicas` is
  // the replication factor.
  void Tick(const ClusterReports& reports, uint32_t replicas);
  // Call when the metadata shard is unloaded: leadership was lost, or a write had an unknown
  // outcome and the metadata shard is being reloaded.
  void Forget();

  // Returns the input for a preview of the whole plan, without starting any step. kUnavailable
  // until the balancer has heard from all live nodes and resumed the running operations.
  absl::StatusOr<PlanBasis> Basis(const ClusterReports& reports, uint32_t replicas) const;

  // Returns the record to write for a step that an operator requested. Errors: kUnavailable as
  // above, kNotFound for an unknown shard, and those of CheckRequestedStep.
  absl::StatusOr<kv::OperationRecord> Asked(const sharding::Step& step,
                                            const ClusterReports& reports) const;

  const std::map<ShardId, StepUnderWay>& under_way() const { return under_way_; }

 private:
  using Shards = std::map<ShardId, ShardReport>;

  bool HasHeardAll(const ClusterReports& reports) const {
    return reports.now >= reports.leading_since + options_.down_after;
  }
  // Resets the per-leadership state if `leading_since` has changed.
  void BeginAnew(MonoTime leading_since);
  // Syncs `under_way_` with the running and ended operations in the metadata shard.
  void TakeUp(const ClusterReports& reports, const Shards& shards);
  void TakeUp(const kv::OperationRecord& record, const ClusterReports& reports,
              const Shards& shards);
  void DropEnded(const kv::Metadata& metadata);
  void Measure(const Shards& shards, MonoTime now);
  void EndSteps(const ClusterReports& reports, const Shards& shards, uint32_t replicas);
  void End(ShardId shard, StepUnderWay& under_way, StepEnd end, MonoTime now);
  // Returns the planner's view, with recently failed or cancelled steps ruled out.
  sharding::ClusterView View(const ClusterReports& reports, const Shards& shards,
                             uint32_t replicas) const;
  void NoteUnmeasured(const ClusterReports& reports, const Shards& shards);
  void NoteDivergent(const Shards& shards, MonoTime now);
  // A shard with more requests per second than this may be split.
  uint64_t SplitLoad(const sharding::ClusterView& view) const;
  // Leaders are weighed when the load of every shard is known, and not before.
  void Weigh(sharding::ClusterView& view) const;
  void AdoptLearners(const ClusterReports& reports, const Shards& shards,
                     const sharding::ClusterView& view);
  void BeginSteps(const ClusterReports& reports, const Shards& shards,
                  const sharding::ClusterView& view);
  void Begin(const sharding::Step& step, std::string_view cause, const ShardReport& shard,
             MonoTime now, std::string reason = "");
  void Record(WallTime now);
  void OnRecorded(bool ok);
  void SendOrders(const ClusterReports& reports, const Shards& shards, uint32_t replicas);
  bool IsUp(NodeId node, const ClusterReports& reports) const;
  void ForgetNodes(const ClusterReports& reports, const Shards& shards);

  BalancerOptions options_;
  Logger& logger_;
  const Port port_;
  std::map<ShardId, StepUnderWay> under_way_;
  // Records waiting to be written, and whether a write is in flight. Writes go one at a time.
  kv::OperationNews news_;
  bool recording_ = false;
  // Failed placements, and when each may be retried. Every pass drops the expired entries.
  std::map<std::pair<ShardId, NodeId>, MonoTime> avoided_;
  // When this node became the metadata leader. The state below covers only that leadership.
  MonoTime leading_since_;
  LoadWatch loads_;
  // Shards whose load is expected but still unknown, and when to log the one warning for each.
  std::map<ShardId, MonoTime> unmeasured_;
  // Shards whose leader was moved because of load, and when it may be moved again. This keeps
  // fluctuating load from stalling a shard's writes often. Every pass drops the expired entries.
  std::map<ShardId, MonoTime> settled_;
  // Shards that were reported as divergent, and when the planner may change them again.
  std::map<ShardId, MonoTime> divergent_;
  MonoTime next_look_;
  Lifetime lifetime_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PLACEMENT_BALANCER_H_
