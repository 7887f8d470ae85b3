// Calls to the nodes of a cluster, for callers that block. A call runs the world until its answer
// has come, so the CLI's own code needs no thread.
#ifndef FLOTILLA_TESTS_SIMULATION_BACKUP_BLOCKING_CLUSTER_H_
#define FLOTILLA_TESTS_SIMULATION_BACKUP_BLOCKING_CLUSTER_H_

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/cluster/world/inspecting_runner.h"

namespace flotilla::simulation {

class BlockingCluster {
 public:
  // The healed cluster must have served a caller after this time.
  static constexpr Duration kLivenessLimit = std::chrono::seconds(60);

  // The arguments outlive every call. They may be constructed after this object.
  BlockingCluster(ClusterRun* run, InspectingRunner* runner) : run_(*run), runner_(*runner) {}
  virtual ~BlockingCluster() = default;

  // Runs `ask` on the node's executor. Returns nullopt if the node is down or answers too late.
  template <typename Answer>
  std::optional<Answer> Call(NodeIndex node,
                             std::function<void(node::Node&, std::function<void(Answer)>)> ask) {
    const auto answer = std::make_shared<std::optional<Answer>>();
    Post(node, [answer, ask = std::move(ask)](node::Node& asked) {
      ask(asked, [answer](Answer given) { answer->emplace(std::move(given)); });
    });
    AwaitAnswer(node, [&answer] { return answer->has_value(); });
    return std::move(*answer);
  }
  // Without an answer, these two return kUnavailable.
  node::WriteReply Write(NodeIndex node, const kv::Command& command, ShardId shard = {});
  node::ReadReply Read(NodeIndex node, const kv::ReadRequest& read, ShardId shard = {});
  // Does nothing if the node is down.
  void Post(NodeIndex node, std::function<void(node::Node&)> task);
  node::RequestContext NewContext(NodeIndex node);

  void RunFor(Duration time) { runner_.RunUntil(now() + time); }
  bool has_faults() const { return run_.safety_phase && !failed(); }
  Duration now() const { return run_.world.now(); }
  ClusterRun& run() { return run_; }
  RunRecord& record() { return run_.record; }
  bool failed() const { return run_.record.failed(); }
  virtual bool is_down() const { return failed(); }

 private:
  void AwaitAnswer(NodeIndex node, const std::function<bool()>& has_come);

  ClusterRun& run_;
  InspectingRunner& runner_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_BACKUP_BLOCKING_CLUSTER_H_
