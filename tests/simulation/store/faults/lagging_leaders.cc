#include "tests/simulation/store/faults/lagging_leaders.h"

#include <chrono>
#include <optional>

#include "absl/strings/str_cat.h"

namespace flotilla::simulation::store {

using std::chrono::milliseconds;

LaggingLeaders::LaggingLeaders(ClusterRun& run, Callers& callers) : run_(run), callers_(callers) {
  run_.faults.Add("fall behind", milliseconds(2'000), [this](Random& random) {
    const auto node = static_cast<NodeIndex>(random.Below(run_.host->size()));
    const Duration time = milliseconds(random.Between(1'000, 3'000));
    if (!run_.faults.Begin(absl::StrCat("cut off ", node)) || has_cut_) return;
    SetCut(node, true);
    run_.After(time - milliseconds(200), [this] {
      if (!run_.safety_phase) return;
      callers_.RestUntil(run_.world.now() + milliseconds(600));
      callers_.LeaveExpiringKeys();
    });
    run_.After(time, [this, node] { SetCut(node, false); });
  });
}

void LaggingLeaders::SetCut(NodeIndex node, bool is_cut) {
  has_cut_ = is_cut;
  if (run_.safety_phase) run_.network.Isolate(node, run_.host->size(), is_cut);
}

void LaggingLeaders::OnLogged(NodeIndex node, std::string_view event) {
  if (!run_.safety_phase) return;
  if (event == "snapshot_send_started") callers_.RestUntil(run_.world.now() + milliseconds(600));
  if (event != "snapshot_installed") return;
  // The leader refuses until it has heard that the node is up to date.
  for (const int delay_ms : {2, 10, 40, 160})
    run_.After(milliseconds(delay_ms), [this, node] { HandOverTo(node); });
}

void LaggingLeaders::HandOverTo(NodeIndex node) {
  for (const sharding::ShardDescriptor& shard : run_.host->Shards()) {
    const std::optional<NodeIndex> leader = run_.host->LeaderOf(shard.shard);
    if (!run_.safety_phase || !leader.has_value() || leader == node) continue;
    run_.host->node(*leader)->TransferLeadership(shard.shard, NodeOf(node),
                                                 [this](const absl::Status& status) {
                                                   if (status.ok())
                                                     run_.record.Mark("expiry.led_after_snapshot");
                                                 });
  }
}

}  // namespace flotilla::simulation::store
