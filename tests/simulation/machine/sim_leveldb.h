// Real LevelDB for simulated machines, with tiny memtables, tables and levels, and without threads.
// A flush or compaction is one event, which comes after a random delay, or as soon as LevelDB would
// wait for it. So a seed replays.
#ifndef FLOTILLA_TESTS_SIMULATION_MACHINE_SIM_LEVELDB_H_
#define FLOTILLA_TESTS_SIMULATION_MACHINE_SIM_LEVELDB_H_

#include <memory>

#include "storage/engine.h"
#include "tests/simulation/machine/sim_world.h"
#include "tests/support/map_engine.h"

namespace flotilla::storage {
struct LevelDBOptions;
}  // namespace flotilla::storage

namespace flotilla::simulation {

// Takes the place of a MapEngineSource. The sizes depend on the seed of `world`, which outlives the
// source. Without an executor, as in a tool, background work is done at once.
// `scaled` replaces the drawn options, and the levels then have the product's proportions.
std::unique_ptr<storage::EngineSource> NewSimLevelDB(
    SimWorld& world, const storage::MapEngineWorld& process,
    const storage::LevelDBOptions* scaled = nullptr);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_MACHINE_SIM_LEVELDB_H_
