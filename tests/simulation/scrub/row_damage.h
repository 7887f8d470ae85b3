// Makes the rows of one replica differ from the others', and knows which replicas are damaged.
//
// Damage belongs to a state's directory. It outlasts restarts, and passes to every checkpoint, so
// also to snapshots and to the children of splits. It shows in views, from which replicas read and
// digest. The state machine and the oracle see the true rows, so each damage stays one row.
#ifndef FLOTILLA_TESTS_SIMULATION_SCRUB_ROW_DAMAGE_H_
#define FLOTILLA_TESTS_SIMULATION_SCRUB_ROW_DAMAGE_H_

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "storage/engine.h"
#include "tests/simulation/machine/sim_world.h"

namespace flotilla::simulation {

class RowDamage {
 public:
  enum class Kind : uint8_t { kChanged, kLost, kFollowedByStray, kRenamed };
  // By row key. Damage has an effect while the state has that row.
  using Damage = std::map<std::string, Kind>;

  struct State {
    uint64_t id = 0;  // no other state of the run has it
    NodeIndex node = 0;
    ShardId shard{};
    uint64_t checkpoint = 0;  // that it was opened from; 0: none
    Damage damage{};
    uint64_t passes_begun = 0;              // digests of its first page
    const storage::Engine* rows = nullptr;  // the true ones; null while the state is closed

    bool Has(const std::string& row_key) const;
    // The damage that has an effect now.
    Damage Visible() const;
  };

  // Decorates the engines of a process. This object outlives the result and its engines.
  std::unique_ptr<storage::EngineSource> Wrap(NodeIndex node, storage::EngineSource& engines);

  // The open states of a shard on a machine. There are several while one replaces another.
  std::vector<State*> OpenStates(NodeIndex node, ShardId shard) const;
  void Add(State& state, const std::string& row_key, Kind kind);
  bool WasEverDamaged(ShardId shard) const { return damaged_shards_.contains(shard); }
  bool WasAnyDamaged() const { return !damaged_shards_.empty(); }
  bool WasDamageCopied() const { return was_damage_copied_; }

 private:
  class Source;
  class DamagedEngine;

  // By machine and directory.
  std::map<std::pair<NodeIndex, std::string>, std::shared_ptr<State>> states_;
  uint64_t last_id_ = 0;
  // The damage of each checkpoint, whose note holds the position here plus one.
  std::vector<Damage> checkpoints_;
  std::set<ShardId> damaged_shards_;
  bool was_damage_copied_ = false;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_SCRUB_ROW_DAMAGE_H_
