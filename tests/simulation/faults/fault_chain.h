// Several faults of one machine, each soon after the one before: a failed sync, a process that
// begins again on what its page cache still has, a power cut. Where one leaves a promise that only
// memory keeps, the next one finds it. Faults that are drawn each for itself seldom meet like that.
//
// A step may wait for its node to log a certain line, so that it falls into the middle of what the
// node is just doing.
#ifndef FLOTILLA_TESTS_SIMULATION_FAULTS_FAULT_CHAIN_H_
#define FLOTILLA_TESTS_SIMULATION_FAULTS_FAULT_CHAIN_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string_view>

#include "base/random.h"
#include "tests/simulation/faults/fault_schedule.h"
#include "tests/simulation/faults/nemesis.h"
#include "tests/simulation/machine/sim_machine.h"
#include "tests/simulation/machine/sim_network.h"
#include "tests/simulation/machine/sim_world.h"
#include "tests/simulation/run_record.h"

namespace flotilla::simulation {

struct FaultChainOptions {
  Duration interval{};    // mean time between two chains; zero: there are none
  Duration pause_mean{};  // between two faults of one, and until a process begins again
  bool disk_errors = false;
  // Their processes end in order, call a disk, and log what they do.
  bool whole_nodes = false;
};

class FaultChain {
 public:
  struct World {
    SimWorld& world;
    SimNetwork& network;
    const SimMachines& machines;
    Nemesis& nemesis;
    FaultSchedule& faults;
    RunRecord& record;
    // Starts the process of a machine again, unless it is not to run any more.
    std::function<void(NodeIndex)> restart;
  };

  // Everything in `world` outlives it. Adds its faults to the schedule.
  FaultChain(World world, const FaultChainOptions& options);

  void OnDeath(NodeIndex node);
  void OnLine(NodeIndex node, std::string_view event);

 private:
  enum class Deed : uint8_t {
    kKill,
    kPowerOff,
    kStop,
    kDieAtDiskCall,
    kFailSync,
    kFailWrite,
    kCutOff,     // from everyone
    kLeaveAlone  // with everyone: the others do not hear each other, and it is needed by each
  };
  struct Step {
    Deed deed = Deed::kKill;
    std::string_view line;  // to wait for; empty: none
    Duration delay{};
    Duration time{};  // that it takes, where it does
    uint64_t calls = 0;
  };
  struct Chain {
    uint64_t number = 0;
    std::deque<Step> left;
    bool awaits_start = false;
    bool awaits_line = false;
  };

  static std::string_view Name(Deed deed);
  static bool EndsProcess(Deed deed) { return deed <= Deed::kFailSync; }
  void Begin(Random& random);
  Step DrawStep(Random& random) const;
  void Next(NodeIndex node);
  void CarryOut(NodeIndex node, const Step& step);
  void Clog(NodeIndex node, bool others, Duration time);
  // Unless another chain has replaced this one, or faults have ended.
  void Later(NodeIndex node, Duration delay, std::function<void()> task);

  const World world_;
  const FaultChainOptions options_;
  // One of each machine at a time.
  std::map<NodeIndex, Chain> chains_;
  uint64_t count_ = 0;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_FAULTS_FAULT_CHAIN_H_
