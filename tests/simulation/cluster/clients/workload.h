// What clients do, and to which keys.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_WORKLOAD_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_WORKLOAD_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/random.h"

namespace flotilla::simulation {

// Keys that share a slot, so that they can be written together. All but the last are neighbours.
struct KeyGroup {
  std::string tag;

  std::string Key(const std::string& name) const { return "{" + tag + "}" + name; }
  std::string Number() const { return Key("n"); }
  std::string List() const { return Key("p"); }
  std::vector<std::string> Keys() const {
    return {Key(""), Key("a"), Key("b"), Number(), List(), "q" + Key(std::string(1, '\0'))};
  }
};

struct WorkloadOptions {
  std::vector<std::string> registers;  // read, written, deleted, compared and swapped
  std::vector<std::string> counters;   // read and incremented
  std::vector<std::string> lists;      // read and appended to
  std::vector<KeyGroup> groups;        // everything is done to them, together and alone
  // Of what is written, now and then: some writes take several sectors of a disk.
  uint64_t long_value_bytes = 0;
  Duration think_mean = std::chrono::milliseconds(20);
  // If set, the client is idle this long on average between calls, which all span shards.
  Duration idle_mean{};
  Duration timeout = std::chrono::seconds(5);  // of a call, all tries together

  // What the cluster accepts; clients ask for more now and then, and must be refused.
  size_t key_bytes_max = 4 << 10;
  size_t value_bytes_max = 1 << 20;
  size_t operations_max = 256;
  size_t delete_range_max = 1000;

  std::vector<std::string> AllKeys() const;
  // Long and short names, names that begin with each other, and bytes that are no text.
  static WorkloadOptions Draw(Random& random);
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_WORKLOAD_H_
