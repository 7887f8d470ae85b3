#include "tests/simulation/coordination/coordination_ports.h"

#include <chrono>
#include <utility>

#include "flotilla/v1/kv.pb.h"
#include "flotilla/v1/watch.pb.h"

namespace flotilla::simulation {

CoordinationPorts::CoordinationPorts(ClusterRun& run)
    : run_(run), random_(run.world.Stream("ports")), processes_(run.options.machines()) {}

void CoordinationPorts::OnStarted(NodeIndex node) {
  Process& process = *(processes_[node] = std::make_unique<Process>());
  process.first_watch = watches_;
  process.hub = std::make_unique<server::WatchHub>(
      *run_.host->node(node), run_.host->front_door(node)->gateway(), process.metrics,
      server::WatchHub::Options{.renew_interval = run_.options.node.history_retention / 6,
                                .limits = run_.options.node.limits});
}

void CoordinationPorts::OnEnding(NodeIndex node) {
  const std::unique_ptr<Process> process = std::move(processes_[node]);
  if (process == nullptr) return;
  for (auto& [number, done] : process->calls) Break(std::move(done));
  for (auto& [number, done] : process->readers) Break(std::move(done));
}

void CoordinationPorts::Break(OnResult done) {
  run_.After(DrawDelay(), [done = std::move(done)] {
    v1::PipelineResult result;
    result.mutable_error()->set_code(static_cast<int>(absl::StatusCode::kUnavailable));
    result.mutable_error()->set_outcome(v1::OUTCOME_UNKNOWN);
    done(result);
  });
}

void CoordinationPorts::Break(OnResponse done) {
  run_.After(DrawDelay(), [done = std::move(done)] {
    done({.code = absl::StatusCode::kUnavailable, .message = "the node is down"}, {});
  });
}

Duration CoordinationPorts::DrawDelay() {
  const bool is_long = run_.safety_phase && random_.Chance(1, 30);
  return random_.Exponential(std::chrono::milliseconds(is_long ? 300 : 1));
}

void CoordinationPorts::Call(const v1::RequestHeader& header,
                             const v1::PipelineOperation& operation, OnResult done) {
  v1::PipelineRequest request;
  *request.mutable_header() = header;
  *request.add_operations() = operation;
  run_.After(DrawDelay(), [this, request, done = std::move(done), number = calls_++] {
    const NodeIndex node = AnyNode();
    if (processes_[node] == nullptr) return Break(done);
    processes_[node]->calls.emplace(number, done);
    const auto answer = [this, node, number](const v1::PipelineResult& result) {
      if (!result.has_error()) ++acknowledged_;
      const auto call = processes_[node]->calls.extract(number);
      run_.After(DrawDelay(), [tell = call.mapped(), result] { tell(result); });
    };
    run_.host->machine(node).executor().Post(
        [this, node, request, answer] { run_.host->front_door(node)->Answer(request, answer); });
  });
}

CoordinationPorts::Process* CoordinationPorts::ProcessOf(WatchId id) const {
  Process* const process = processes_[id.node].get();
  return process != nullptr && id.number >= process->first_watch ? process : nullptr;
}

CoordinationPorts::WatchId CoordinationPorts::Open(const v1::WatchRequest& request) {
  const WatchId id{AnyNode(), watches_++};
  Process* const process = ProcessOf(id);
  if (process == nullptr) return id;
  run_.host->machine(id.node).executor().Post([process, id, request] {
    process->watches[id.number] = process->hub->Open(
        request, std::make_shared<server::AuthContext>(nullptr, server::CallerCredentials()));
  });
  return id;
}

void CoordinationPorts::Next(WatchId id, OnResponse done) {
  Process* const process = ProcessOf(id);
  if (process == nullptr) return Break(std::move(done));
  process->readers.emplace(id.number, std::move(done));
  run_.host->machine(id.node).executor().Post([process, id] {
    process->watches.at(id.number)->Next(
        [process, id](const node::Error& error, const v1::WatchResponse& response) {
          const auto reader = process->readers.extract(id.number);
          if (!reader.empty()) reader.mapped()(error, response);
        });
  });
}

void CoordinationPorts::Close(WatchId id) {
  Process* const process = ProcessOf(id);
  if (process == nullptr) return;
  process->readers.erase(id.number);
  run_.host->machine(id.node).executor().Post([process, id] { process->watches.erase(id.number); });
}

}  // namespace flotilla::simulation
