// A transport refuses what a node sends while its queue for a peer is full, although the connection
// stays up. RefusedSends causes that, and tells the harness of the sends that it waits for. It also
// fails the run if a node forwards a write again whose outcome was reported as unknown.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_REFUSED_SENDS_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_REFUSED_SENDS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/random.h"
#include "tests/simulation/faults/fault_schedule.h"
#include "tests/simulation/machine/sim_network.h"
#include "tests/simulation/machine/sim_world.h"
#include "tests/simulation/run_record.h"

namespace flotilla::simulation {

// Begins the request id of a write that has no session and that its caller sends once.
inline constexpr std::string_view kSentOnce = "sent once ";

class RefusedSends {
 public:
  struct World {
    SimWorld& world;
    SimNetwork& network;
    NodeIndex machines = 0;
    FaultSchedule& faults;
    RunRecord& record;
    // Reads the clock of a machine.
    std::function<MonoTime(NodeIndex)> now;
  };

  // Everything in `world` outlives this object, which is the network's send gate from now on.
  explicit RefusedSends(World world);
  RefusedSends(const RefusedSends&) = delete;
  RefusedSends& operator=(const RefusedSends&) = delete;

  // A fault of the schedule: some or all sends of a machine fail for `mean` on average. Returns
  // that machine, unless the fault is skipped.
  std::optional<NodeIndex> FillQueues(Random& random, Duration mean);
  // Returns when the write with this request id last failed to be forwarded, by its node's clock.
  std::optional<MonoTime> LastRefusalOf(const std::string& request_id) const;
  // Runs `task` after the event in which the machine next sends `text`, instead of an earlier task.
  void WhenSent(NodeIndex machine, std::string text, std::function<void()> task);

 private:
  struct FullQueues {
    std::optional<NodeIndex> peer;  // none: all peers
    uint64_t channels = 0;          // one bit each
    uint64_t percent = 0;           // of the sends
    Duration until{};
  };
  struct Awaited {
    std::string text;
    std::function<void()> task;
  };

  bool Accepts(NodeIndex from, NodeIndex to, Channel channel, std::string_view envelope);
  bool IsFull(NodeIndex from, NodeIndex to, Channel channel);
  void CheckRepeats(std::string_view envelope);
  void NoteRefusal(NodeIndex from, std::string_view envelope);

  const World world_;
  Random random_;
  std::map<NodeIndex, FullQueues> full_;
  std::map<NodeIndex, Awaited> awaited_;
  std::map<std::string, MonoTime> refused_writes_;
  // Request ids that begin with kSentOnce: by forward id, and those of unknown outcome.
  std::map<uint64_t, std::string> forwarded_;
  std::set<std::string> unknown_;
  // Envelopes are decoded only until then, while an answer to such a write may come.
  Duration watched_until_{};
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_REFUSED_SENDS_H_
