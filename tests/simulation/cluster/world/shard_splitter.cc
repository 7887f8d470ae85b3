#include "tests/simulation/cluster/world/shard_splitter.h"

#include <algorithm>
#include <string>
#include <vector>

#include "absl/status/status.h"

namespace flotilla::simulation {

namespace {

constexpr uint64_t kFirstChild = 100;

}  // namespace

void ShardSplitter::SplitSomeShard() {
  if (!shards_.all().empty()) Split(run_.random.Pick(shards_.all()));
}

void ShardSplitter::SplitEveryShard() {
  for (const sharding::ShardDescriptor& shard : shards_.all()) Split(shard);
}

// Most splits are at a key of the workload, so that both halves get work. The others are at any
// slot.
void ShardSplitter::Split(sharding::ShardDescriptor shard) {
  if (children_ == kChildrenMax) return;
  std::vector<sharding::Slot> places;
  for (const std::string& key : run_.options.client.workload.AllKeys()) {
    const sharding::Slot slot = sharding::SlotOf(key);
    if (shard.slot_range.IsCutBy(slot)) places.push_back(slot);
  }
  if (places.empty() || run_.random.Chance(1, 4)) {
    const uint64_t any =
        run_.random.Between(shard.slot_range.first.value, shard.slot_range.last.value);
    places.assign(1, {static_cast<uint16_t>(any)});
    if (!shard.slot_range.IsCutBy(places.front())) return;
  }
  const kv::SplitShard split{.child = ShardId(kFirstChild + children_++),
                             .at = run_.random.Pick(places),
                             .shard_version = shard.version};
  for (NodeIndex node = 0; node < run_.host->size(); ++node) {
    if (run_.host->node(node) == nullptr) continue;
    run_.host->node(node)->SplitShard(shard.shard, split,
                                      [this, id = shard.shard](const absl::Status& status) {
                                        if (!status.ok()) return;
                                        run_.record.Mark("cluster.shard_split");
                                        // A split that directly follows another one is a special
                                        // case for the node.
                                        if (run_.random.Chance(1, 2))
                                          run_.After({}, [this, id] { SplitAgain(id); });
                                      });
  }
}

void ShardSplitter::SplitAgain(ShardId id) {
  if (!run_.safety_phase) return;
  runner_.Inspect();
  const auto shard = std::find_if(shards_.all().begin(), shards_.all().end(),
                                  [id](const auto& known) { return known.shard == id; });
  if (shard != shards_.all().end()) Split(*shard);
}

}  // namespace flotilla::simulation
