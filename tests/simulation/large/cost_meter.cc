#include "tests/simulation/large/cost_meter.h"

#include <algorithm>
#include <ctime>
#include <string>

namespace flotilla::simulation {

double ThreadCpuMs() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return static_cast<double>(time.tv_sec) * 1e3 + static_cast<double>(time.tv_nsec) / 1e6;
}

CostMeter::CostMeter(SimWorld& world, SimNetwork& network) : world_(world), network_(network) {
  world_.RunEventsWith([this](Event& event) { Run(event); });
}

CostMeter::~CostMeter() { world_.RunEventsWith(nullptr); }

std::vector<Cost> CostMeter::Measure(absl::FunctionRef<void()> run) {
  costs_.resize(network_.size());
  network_.SetFilter([this](NodeIndex from, NodeIndex to, Channel, const std::string& bytes) {
    for (const NodeIndex end : {from, to}) {
      costs_[end].messages += 1;
      costs_[end].bytes += static_cast<double>(bytes.size());
    }
    return true;
  });
  run();
  network_.SetFilter(nullptr);
  return std::exchange(costs_, {});
}

void CostMeter::Run(Event& event) {
  const bool is_timed = event.node != kWorldNode && (!costs_.empty() || event.node == followed_);
  if (!is_timed) return event.task();
  const double before = ThreadCpuMs();
  event.task();
  const double spent = ThreadCpuMs() - before;
  if (!costs_.empty()) costs_[event.node].cpu_ms += spent;
  if (event.node == followed_) longest_event_ms_ = std::max(longest_event_ms_, spent);
}

}  // namespace flotilla::simulation
