#include "tests/simulation/faults/shrunk_limits.h"

#include <algorithm>
#include <cstdio>

#include "base/random.h"
#include "tests/simulation/machine/sim_world.h"

namespace flotilla::simulation {

std::vector<ShrunkLimits::Choice> ShrunkLimits::ChoicesOf(uint64_t seed) {
  const SimWorld world(seed);
  // One small limit can keep a workload from reaching another, so most seeds shrink only some.
  const uint64_t percent = world.Stream("limits").Pick<uint64_t>({0, 0, 10, 25, 50, 90});
  std::vector<Choice> choices;
  for (const LimitEntry* limit = LimitEntry::first; limit != nullptr; limit = limit->next_) {
    const std::string name(limit->name_);
    Random random = world.Stream("limit " + name, limit->usual_);
    if (!random.Chance(percent, 100)) continue;
    // Workloads are small, so values near the floor matter most.
    const uint64_t doublings = random.Below(random.Between(1, 12));
    const int64_t most = std::min(limit->usual_ - 1, limit->floor_ << doublings);
    const auto value = static_cast<int64_t>(random.Between(limit->floor_, most));
    choices.push_back(
        {.limit = limit,
         .value = value,
         .text = name + " = " + std::to_string(value) + ", not " + std::to_string(limit->usual_)});
  }
  std::ranges::sort(choices, {}, &Choice::text);
  uint64_t number = 100'000;
  for (Choice& choice : choices) choice.number = number++;
  return choices;
}

ShrunkLimits::ShrunkLimits(const RunRequest& request) : choices_(ChoicesOf(request.seed)) {
  for (const Choice& choice : choices_) {
    if (request.skipped_faults.contains(choice.number)) continue;
    choice.limit->set_(choice.value);
    if (request.trace == nullptr) continue;
    std::fprintf(request.trace, "limit %s: %s\n", std::to_string(choice.number).c_str(),
                 choice.text.c_str());
  }
}

ShrunkLimits::ShrunkLimits(int64_t scale) {
  for (const LimitEntry* limit = LimitEntry::first; limit != nullptr; limit = limit->next_) {
    if (limit->name_.find("Bytes") == std::string_view::npos || limit->usual_ < 64 << 10) continue;
    choices_.push_back({.limit = limit, .value = std::max(limit->floor_, limit->usual_ / scale)});
    limit->set_(choices_.back().value);
  }
}

ShrunkLimits::~ShrunkLimits() {
  for (const Choice& choice : choices_) choice.limit->set_(choice.limit->usual_);
}

}  // namespace flotilla::simulation
