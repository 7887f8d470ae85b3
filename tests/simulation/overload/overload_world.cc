#include "tests/simulation/overload/overload_world.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "tests/simulation/cluster/cluster_host.h"
#include "tests/simulation/overload/loading_client.h"

namespace flotilla::simulation {

namespace {

constexpr double kRequiredShare = 0.75;
constexpr Duration kRecoveryLimit = 2s;
// A cluster without a queue answers sooner than this.
constexpr Duration kNormalLatency = 100ms;

enum class Load { kFlood, kRetries, kBurst, kSlowSyncs };

ClusterHostOptions DrawOverloadOptions(Load load, Random& random) {
  ClusterHostOptions host;
  host.initial_nodes = random.Chance(1, 3) ? 1 : 3;
  host.checks_messages = false;
  host.machine.work_delay_mean = host.machine.done_delay_mean = 50us;
  host.machine.disk.sync_latency_mean = std::chrono::microseconds(random.Between(100, 3'000));
  host.node.initial_shards =
      load == Load::kSlowSyncs ? 16 : random.Pick<uint32_t>({1, 2, 3, 4, 16});
  host.node.replicas = host.initial_nodes;
  host.node.log.segment_bytes = 4 << 20;
  return host;
}

int64_t InMillis(Duration time) { return time / 1ms; }

class OverloadWorld {
 public:
  explicit OverloadWorld(const RunRequest& request)
      : world_(request.seed), record_(world_, request.trace) {}

  RunResult Run();

 private:
  ClusterHost::Events Events();
  // Makes the disks or the processors slow, and measures the capacity.
  void SlowDown();
  void ChangeDisks(Duration SimDiskOptions::*cost, Duration time);
  void Flood();
  void RetryAfterPause();
  void Burst();
  void SlowSyncsUnderLoad();
  void CheckTotal();
  void Require(bool holds, const std::string& finding);

  SimWorld world_;
  RunRecord record_;
  Random random_ = world_.Stream("overload");
  const Load load_ = random_.Pick<Load>(
      {Load::kFlood, Load::kFlood, Load::kRetries, Load::kRetries, Load::kBurst, Load::kSlowSyncs});
  const ClusterHostOptions options_ = DrawOverloadOptions(load_, random_);
  const NodeIndex nodes_ = options_.initial_nodes;
  SimNetwork network_{world_, nodes_ + 2};
  Duration cpu_per_byte_{0};  // that a leader applies
  ClusterHost host_{world_, network_, record_, options_, Events()};
  // With a small limit, as in front of a fast cluster, a flood queues in the client.
  const size_t max_unanswered_ =
      load_ == Load::kFlood ? world_.Stream("link").Pick<size_t>({1300, 1300, 96}) : 1300;
  LoadingClient loader_{world_, network_, record_, nodes_, nodes_, max_unanswered_};
  LoadingClient bystander_{world_, network_, record_, nodes_ + 1, nodes_, max_unanswered_};
  double capacity_ = 0;  // writes per second
};

ClusterHost::Events OverloadWorld::Events() {
  return {.died = [](NodeIndex) {},
          .stopped =
              [this](NodeIndex node, const absl::Status& why) {
                record_.Fail(absl::StrCat("node ", node, " stopped itself: ", why.ToString()));
              },
          .newest =
              [this](ShardId shard, const storage::WriteBatch& rows, const storage::StateReader&) {
                if (const std::optional<NodeIndex> leader = host_.LeaderOf(shard))
                  host_.machine(*leader).executor().Spend(cpu_per_byte_ *
                                                          static_cast<int64_t>(rows.bytes()));
              }};
}

RunResult OverloadWorld::Run() {
  for (NodeIndex node = 0; node < nodes_; ++node) host_.Start(node);
  (void)bystander_.TimeOneWrite();
  world_.RunFor(2s);
  if (load_ == Load::kFlood) Flood();
  if (load_ == Load::kRetries) RetryAfterPause();
  if (load_ == Load::kBurst) Burst();
  if (load_ == Load::kSlowSyncs) SlowSyncsUnderLoad();
  CheckTotal();
  loader_.Kill();
  bystander_.Kill();
  for (const auto& machine : host_.machines()) machine->Kill();
  RunResult result = ResultOf(world_, record_, /*faults=*/0);
  result.ops = loader_.counts().sent;
  result.acked = loader_.counts().succeeded;
  return result;
}

void OverloadWorld::SlowDown() {
  const Duration per_byte = std::chrono::nanoseconds(random_.Between(700, 1'400));
  if (random_.Chance(1, 3)) {
    cpu_per_byte_ = per_byte;
    record_.Mark("overload.processors");
  } else {
    ChangeDisks(&SimDiskOptions::time_per_written_byte, per_byte);
    record_.Mark("overload.disks");
  }
  capacity_ = loader_.RunCallers(64, 3s);
  record_.Trace(absl::StrCat("the capacity is ", capacity_, " writes a second"));
}

void OverloadWorld::ChangeDisks(Duration SimDiskOptions::*cost, Duration time) {
  for (const auto& machine : host_.machines()) {
    SimDiskOptions disk = machine->disk().options();
    disk.*cost = time;
    machine->disk().SetOptions(disk);
  }
}

// Callers that do not wait offer several times the capacity, until their process is killed.
void OverloadWorld::Flood() {
  record_.Mark("overload.flood");
  SlowDown();
  loader_.HoldLease(3s);
  bystander_.HoldLease(3s);
  const auto timeout = random_.Pick<Duration>({500ms, 1s, 2s, 5s});
  const double rate = capacity_ * static_cast<double>(random_.Between(2, 4));
  loader_.SetTimeout(timeout);
  loader_.Offer(rate, 2 * timeout + 1s);
  const double share = loader_.Offer(rate, 4s) / capacity_;
  Require(share >= kRequiredShare,
          absl::StrCat("under overload the cluster completes ", share,
                       " of what it can, with a timeout of ", InMillis(timeout), " ms"));
  loader_.Kill();
  const Duration ended_at = world_.now();
  while (bystander_.TimeOneWrite() > kNormalLatency && world_.now() - ended_at < 1min) {
  }
  const Duration recovery = world_.now() - ended_at;
  Require(recovery <= kRecoveryLimit,
          absl::StrCat("the queues last for ", InMillis(recovery), " ms after the overload"));
}

// A service uses a third of the capacity and repeats what fails, while all nodes pause.
void OverloadWorld::RetryAfterPause() {
  record_.Mark("overload.retries");
  SlowDown();
  const auto timeout = random_.Pick<Duration>({200ms, 500ms, 1s, 2s});
  const Duration pause = std::chrono::milliseconds(random_.Between(2'000, 6'000));
  // After the pause one node may lead all shards, and its processor is then the limit.
  const double per_write =
      std::chrono::duration<double>(cpu_per_byte_).count() * LoadingClient::kValueBytes;
  const double rate = 1 / std::max(1 / capacity_, per_write) / 3;
  loader_.SetTimeout(timeout);
  loader_.RepeatFailures();
  loader_.Offer(rate, 1s);
  for (const auto& machine : host_.machines()) machine->executor().Stall(world_.now() + pause);
  loader_.Offer(rate, pause);
  // At full capacity it would take half as long as the pause.
  loader_.Offer(rate, pause + 3s);
  Require(static_cast<double>(loader_.counts().open) <= rate / 2,
          absl::StrCat(loader_.counts().open, " writes are open after a pause of ", InMillis(pause),
                       " ms, with a timeout of ", InMillis(timeout), " ms"));
}

// The cluster needs four of the five seconds that each of these writes has.
void OverloadWorld::Burst() {
  record_.Mark("overload.burst");
  SlowDown();
  const auto time = random_.Pick<Duration>({10ms, 1s, 2s});
  const LoadingClient::Counts before = loader_.counts();
  loader_.Offer(capacity_ * 4 / std::chrono::duration<double>(time).count(), time);
  world_.RunFor(6s);
  const uint64_t failed =
      loader_.counts().sent - before.sent - (loader_.counts().succeeded - before.succeeded);
  Require(failed == 0,
          absl::StrCat(failed, " writes fail of a burst of ", InMillis(time), " ms that fits"));
}

// Large entries make up for slow syncs, so the limit on the log's queue must not cause an overload.
void OverloadWorld::SlowSyncsUnderLoad() {
  record_.Mark("overload.slow_syncs");
  constexpr double kRate = 1200;
  // A new segment of the log takes four syncs, which must fit into an election timeout.
  const Duration sync_time = std::chrono::milliseconds(random_.Between(80, 110));
  loader_.Offer(kRate, 1s);
  ChangeDisks(&SimDiskOptions::time_per_sync, sync_time);
  loader_.Offer(kRate, 12s);
  const double share = loader_.Offer(kRate, 3s) / kRate;
  Require(share >= kRequiredShare,
          absl::StrCat("with syncs of ", InMillis(sync_time), " ms the cluster completes ", share,
                       " of a light load"));
}

// A write that was dropped or overtaken must still report its true outcome.
void OverloadWorld::CheckTotal() {
  const uint64_t least = loader_.counts().succeeded + bystander_.counts().succeeded;
  const std::optional<uint64_t> total = bystander_.ReadTotal();
  const uint64_t most = loader_.counts().sent - loader_.counts().not_applied +
                        bystander_.counts().sent - bystander_.counts().not_applied;
  if (!total.has_value()) return record_.Fail("liveness: the counters cannot be read");
  Require(least <= *total && *total <= most,
          absl::StrCat(*total, " writes took effect, of ", least, " to ", most, " possible"));
}

void OverloadWorld::Require(bool holds, const std::string& finding) {
  holds ? record_.Trace(finding) : record_.Fail(finding);
}

}  // namespace

RunResult RunOverloadWorld(const RunRequest& request) { return OverloadWorld(request).Run(); }

}  // namespace flotilla::simulation
