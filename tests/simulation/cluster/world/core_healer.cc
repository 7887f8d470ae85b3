#include "tests/simulation/cluster/world/core_healer.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "tests/simulation/cluster/world/replica_facts.h"
#include "tests/simulation/machine/sim_network.h"

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;

}  // namespace

void CoreHealer::HealCore() {
  run_.nemesis->HealNetwork();
  run_.host->HealEngines();
  std::vector<NodeIndex> order;
  for (NodeIndex node = 0; node < run_.options.machines(); ++node) {
    if (!run_.atlas->wiped().contains(node) && !supervisor_.lost().contains(node)) {
      order.push_back(node);
    }
  }
  run_.random.Shuffle(order);
  // All machines are healed if members may change, because a change in flight decides which of them
  // form a majority.
  const size_t size = MembersMayChange()
                          ? order.size()
                          : std::min(order.size(), run_.random.Between(run_.options.nodes / 2 + 1,
                                                                       run_.options.nodes));
  std::vector<NodeIndex> core(order.begin(), order.begin() + static_cast<ptrdiff_t>(size));
  while (!HasMetadataQuorum(core)) core.push_back(order[core.size()]);
  supervisor_.SetCore(std::move(core));
  std::string names;
  for (const NodeIndex node : order) {
    SimMachine& machine = run_.host->machine(node);
    if (supervisor_.IsInCore(node)) {
      names += " " + std::to_string(node);
      machine.clock().SetRate(1'000'000);
      machine.SurviveCalls();
      // A replica that a disk error stopped needs a restart of its process. Its group could replace
      // it only with a majority of other replicas.
      if (run_.options.HasDiskFaults() && HasFailedReplica(*run_.host, node, shards_.Groups()))
        run_.nemesis->Crash(node, false);
      if (machine.running()) machine.executor().Stall(run_.world.now());
      SimDiskOptions disk = run_.options.machine.disk;
      disk.stall = 0;
      machine.disk().SetOptions(disk);
      for (const NodeIndex peer : supervisor_.core()) {
        run_.network.SetLink(node, peer, LinkOptions());
      }
      supervisor_.StartSoon(node);
      continue;
    }
    supervisor_.CutOff(node);
  }
  // The balancer may have given replicas to a wiped machine. That machine now stays off.
  if (run_.options.node.balance) {
    for (const NodeIndex node : run_.atlas->wiped()) run_.nemesis->Crash(node, true);
  }
  clients_.HealClients();
  run_.record.Trace("liveness phase, core:" + names);
  if (run_.options.atlas.beyond) return;
  promptness_judge_.NoteChange("all was healed");
  run_.promptness->Start(milliseconds(50), promptness_judge_.SpareWrites());
}

bool CoreHealer::MembersMayChange() const {
  if (run_.options.HasMembershipChanges() || run_.atlas->any_damaged() || repaired_) return true;
  for (NodeIndex node = 0; node < run_.options.machines(); ++node) {
    for (const ShardId group : shards_.Groups()) {
      const auto replica = run_.host->ReplicaOf(node, group);
      const bool in_repair = replica.has_value() &&
                             (replica->failed || !replica->raft.configuration.returning.empty());
      if (in_repair) return true;
    }
  }
  return false;
}

// The first three initial nodes keep the metadata shard until its members change.
bool CoreHealer::HasMetadataQuorum(const std::vector<NodeIndex>& nodes) const {
  if (MembersMayChange()) return true;
  const NodeIndex keepers = std::min<NodeIndex>(run_.options.nodes, 3);
  const auto kept = std::count_if(nodes.begin(), nodes.end(),
                                  [keepers](NodeIndex node) { return node < keepers; });
  return 2 * kept > keepers;
}

}  // namespace flotilla::simulation
