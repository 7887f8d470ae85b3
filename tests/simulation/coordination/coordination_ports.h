// CoordinationPorts carries calls and watches from callers to the nodes, through each node's own
// codec, gateway and watch hub. Callers live in the world, so they survive the death of a node, and
// then get UNAVAILABLE.
#ifndef FLOTILLA_TESTS_SIMULATION_COORDINATION_COORDINATION_PORTS_H_
#define FLOTILLA_TESTS_SIMULATION_COORDINATION_COORDINATION_PORTS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "base/metrics.h"
#include "base/random.h"
#include "server/watch/watch_hub.h"
#include "tests/simulation/cluster/world/cluster_run.h"

namespace flotilla::v1 {
class PipelineOperation;
class PipelineResult;
class RequestHeader;
}  // namespace flotilla::v1

namespace flotilla::simulation {

class CoordinationPorts {
 public:
  using OnResult = std::function<void(const v1::PipelineResult&)>;
  using OnResponse = std::function<void(const node::Error&, const v1::WatchResponse&)>;
  struct WatchId {
    NodeIndex node = 0;
    uint64_t number = 0;
  };

  // The run outlives the ports.
  explicit CoordinationPorts(ClusterRun& run);

  // These take the events of the ClusterHost.
  void OnStarted(NodeIndex node);
  void OnEnding(NodeIndex node);

  // Sends the operation to any node. It and its answer are delayed, at times for long.
  void Call(const v1::RequestHeader& header, const v1::PipelineOperation& operation, OnResult done);

  WatchId Open(const v1::WatchRequest& request);
  // `done` runs at the moment of the response. One call at a time.
  void Next(WatchId id, OnResponse done);
  void Close(WatchId id);

  uint64_t calls() const { return calls_; }
  uint64_t acknowledged() const { return acknowledged_; }

 private:
  struct Process {
    MetricsRegistry metrics;
    std::unique_ptr<server::WatchHub> hub;
    uint64_t first_watch = 0;  // earlier ones were opened before the process started
    std::map<uint64_t, std::unique_ptr<server::Watch>> watches;
    // What the callers are owed, by the number of the call or the watch.
    std::map<uint64_t, OnResult> calls;
    std::map<uint64_t, OnResponse> readers;
  };

  NodeIndex AnyNode() { return static_cast<NodeIndex>(random_.Below(processes_.size())); }
  Duration DrawDelay();
  // Returns null if the watch's process has ended.
  Process* ProcessOf(WatchId id) const;
  void Break(OnResult done);
  void Break(OnResponse done);

  ClusterRun& run_;
  Random random_;
  std::vector<std::unique_ptr<Process>> processes_;  // null where no node runs
  uint64_t calls_ = 0;
  uint64_t acknowledged_ = 0;
  uint64_t watches_ = 0;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_COORDINATION_COORDINATION_PORTS_H_
