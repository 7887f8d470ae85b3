// A ClusterRun holds what all parts of a ClusterWorld work on: the simulated machines, the sources
// of faults, and the records of the run. ClusterWorld owns it. One thread runs all parts, and they
// report a broken rule through `record`.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_CLUSTER_RUN_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_CLUSTER_RUN_H_

#include <cstdint>
#include <cstdio>
#include <functional>
#include <memory>
#include <vector>

#include "base/random.h"
#include "tests/simulation/cluster/cluster_host.h"
#include "tests/simulation/cluster/crash_at_line.h"
#include "tests/simulation/cluster/cut_at_snapshot.h"
#include "tests/simulation/cluster/fault_atlas.h"
#include "tests/simulation/cluster/promptness.h"
#include "tests/simulation/cluster/refused_sends.h"
#include "tests/simulation/cluster/world/cluster_world_options.h"
#include "tests/simulation/faults/fault_chain.h"
#include "tests/simulation/faults/fault_schedule.h"
#include "tests/simulation/faults/nemesis.h"
#include "tests/simulation/history/history.h"
#include "tests/simulation/machine/sim_network.h"
#include "tests/simulation/machine/sim_world.h"
#include "tests/simulation/run_record.h"

namespace flotilla::simulation {

struct ClusterRun {
  ClusterRun(uint64_t seed, const ClusterWorldOptions& run_options, std::FILE* trace);

  // For worlds without lasting damage: sets `nemesis`, and an `atlas` that does none.
  // Precondition: `host` is set.
  void MakeNemesis(const NemesisOptions& nemesis_options, std::function<void(NodeIndex)> restart,
                   std::function<std::vector<NodeIndex>()> leaders);
  RunResult Result(uint64_t calls, uint64_t acknowledged) const;

  // Posts an event of the world, which survives the death of any process.
  void After(Duration delay, std::function<void()> task);
  // Returns whether the disk has reported an error or damaged its data. The node and its replicas
  // may then stop themselves.
  bool HasBadDisk(NodeIndex node) const;

  const ClusterWorldOptions options;
  SimWorld world;
  RunRecord record;
  SimNetwork network;
  // The parts share this stream, so the order of their draws decides what a seed does.
  Random random;
  // ClusterWorld sets the host in its constructor and resets it in its destructor.
  std::unique_ptr<ClusterHost> host;
  FaultSchedule faults;
  RefusedSends sends;
  // These six are valid once ClusterWorld is constructed.
  std::unique_ptr<Nemesis> nemesis;
  std::unique_ptr<FaultAtlas> atlas;
  std::unique_ptr<CrashAtLine> crash_at_line;
  std::unique_ptr<CutAtSnapshot> cut_at_snapshot;
  std::unique_ptr<FaultChain> chain;
  std::unique_ptr<Promptness> promptness;
  History history;
  // The next logical client in the history gets this number.
  uint32_t next_process = 0;
  // This is true until the random faults end.
  bool safety_phase = true;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_CLUSTER_RUN_H_
