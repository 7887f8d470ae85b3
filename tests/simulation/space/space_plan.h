// What a seed of the space world does, and the scaled options of its nodes.
#ifndef FLOTILLA_TESTS_SIMULATION_SPACE_SPACE_PLAN_H_
#define FLOTILLA_TESTS_SIMULATION_SPACE_SPACE_PLAN_H_

#include <cstdint>
#include <string>

#include "node/api/options.h"
#include "storage/leveldb/leveldb_engine.h"
#include "tests/simulation/machine/sim_world.h"

namespace flotilla::simulation {

// One byte stands for so many.
constexpr int64_t kSpaceScale = 32;
constexpr uint64_t kScaledMiB = (1 << 20) / kSpaceScale;
constexpr NodeIndex kFilledNodes = 3;

struct SpacePlan {
  enum class Fault { kClientsFill, kProgramFills, kProgramTakesInodes, kReadOnly, kNodeReturns };

  SpacePlan(uint64_t seed, Random& random);
  std::string ToString() const;

  Fault fault;
  uint64_t min_free_bytes;
  uint64_t data_bytes;
  size_t row_bytes;
  size_t key_bytes;  // the size of a tombstone
  bool has_scattered_keys;
  bool rests;  // between the load and the fault, so that the memtables are empty
  bool splits;
  bool moves;
  bool spares_one_disk;  // with the target of a move, it would be a majority that has space
  bool keeps_filling;    // until the last delete
  bool restarts;
  bool changes_leaders;  // during the deletes
  size_t window;         // of requests in flight
  bool has_many_shards;
  // A full follower misses all deletes, and new leaders then offer them to all its shards at once.
  bool isolates_follower;
  // Checks of free space are slow while clients fill the disks.
  bool checks_slowly = false;
  // The run ends with a follower whose reserve frees nothing. This excludes `changes_leaders`,
  // whose delayed elections could make that node a leader.
  bool loses_reserve;
};

node::NodeOptions DrawScaledNode(const SpacePlan& plan, Random& random);
storage::LevelDBOptions ScaledEngine(const node::NodeOptions& node);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_SPACE_SPACE_PLAN_H_
