// An OutageDrill takes the whole cluster down, and checks that the shards count that time once.
//
// Beside the callers' keys it has keys of its own: some end during the outage, and some outlast it.
// A long outage is one in which all wall clocks go on by hours, while the machines are off.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_FAULTS_OUTAGE_DRILL_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_FAULTS_OUTAGE_DRILL_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/cluster/world/inspecting_runner.h"
#include "tests/simulation/cluster/world/supervisor.h"
#include "tests/simulation/store/oracle/promised_time.h"

namespace flotilla::simulation::store {

class OutageDrill {
 public:
  // The arguments outlive this object, which outlives the run's processes.
  OutageDrill(ClusterRun& run, const KnownShards& shards, InspectingRunner& runner,
              Supervisor& supervisor, PromisedTime& time);

  // A fault: the one wall clock that may be wrong jumps again, or is corrected.
  void JumpWrongClock(Random& random);
  // Precondition: the cluster is healed and settled. A node may be down afterwards.
  void Run();
  // Writes the drill's keys, which are spread over the shards, and leaves them to expire.
  void WriteKeys(std::chrono::milliseconds ttl);

 private:
  struct Probe {
    uint64_t life = 0;  // of the machine, when the read was sent; 0: none is under way
    bool is_answered = false;
  };

  void RunFor(Duration time) { runner_.RunUntil(run_.world.now() + time); }
  // Runs until `done`, and fails the run if that takes too long.
  void Await(const std::string& what, const std::function<bool()>& done);
  void SetWrongClock(NodeIndex node, Duration error);
  void JumpAllClocks(Duration by);
  void Write(const kv::Operation& operation);
  void PowerOffAll(Duration skipped);
  std::optional<NodeIndex> DrawAbsentNode();
  void StartNodes(std::optional<NodeIndex> absent);
  void KillFirstLeader();
  // Reads the keys at all running nodes. Returns whether all but `absent` have answered.
  bool ProbeKeys(std::optional<NodeIndex> absent);
  void Read(NodeIndex node, int key, node::ReadLevel level);
  void Judge(int key, node::ReadLevel level, const node::ReadReply& reply);

  ClusterRun& run_;
  const KnownShards& shards_;
  InspectingRunner& runner_;
  Supervisor& supervisor_;
  PromisedTime& time_;
  Random random_;

  NodeIndex wrong_node_;
  Duration wrong_by_{0};
  Duration down_at_{0};
  std::optional<bool> is_written_;  // nullopt while a write is under way
  std::map<std::pair<NodeIndex, int>, Probe> probes_;
  bool is_probing_ = false;
};

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_FAULTS_OUTAGE_DRILL_H_
