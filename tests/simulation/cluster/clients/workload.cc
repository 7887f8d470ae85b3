#include "tests/simulation/cluster/clients/workload.h"

#include <utility>

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;

// Behind the key's number, and alone it would be a key as well.
std::string DrawEnding(Random& random) {
  static const std::vector<std::string> kEndings = {
      std::string(1, '\0'), "\xff", "\xff\xff", "{}", "}{", "{", "/", "\n", "\xc3\xa9"};
  return random.Chance(1, 3) ? random.Pick(kEndings) : "";
}

}  // namespace

std::vector<std::string> WorkloadOptions::AllKeys() const {
  std::vector<std::string> keys = registers;
  keys.insert(keys.end(), counters.begin(), counters.end());
  keys.insert(keys.end(), lists.begin(), lists.end());
  for (const KeyGroup& group : groups) {
    const std::vector<std::string> of_group = group.Keys();
    keys.insert(keys.end(), of_group.begin(), of_group.end());
  }
  return keys;
}

WorkloadOptions WorkloadOptions::Draw(Random& random) {
  WorkloadOptions workload;
  const auto name_keys = [&random](std::vector<std::string>& keys, const char* prefix) {
    for (uint64_t left = random.Between(1, 4); left > 0; --left) {
      keys.push_back(prefix + std::to_string(left) + DrawEnding(random));
    }
  };
  name_keys(workload.registers, "r");
  name_keys(workload.counters, "c");
  name_keys(workload.lists, "l");
  if (random.Chance(1, 4)) workload.registers.emplace_back("r");
  for (uint64_t left = random.Between(1, 3); left > 0; --left) {
    workload.groups.push_back({.tag = "g" + std::to_string(left)});
  }
  if (random.Chance(1, 2)) workload.long_value_bytes = random.Between(500, 3'000);
  workload.think_mean = milliseconds(random.Between(1, 25));
  workload.timeout = milliseconds(random.Between(200, 10'000));
  return workload;
}

}  // namespace flotilla::simulation
