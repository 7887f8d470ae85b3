// KeyWriters change the keys that watchers follow, with every kind of write. They also overwrite,
// delete and rename the keys of leases and locks. Nobody checks their answers, because the oracle
// reads the log.
#ifndef FLOTILLA_TESTS_SIMULATION_COORDINATION_KEY_WRITERS_H_
#define FLOTILLA_TESTS_SIMULATION_COORDINATION_KEY_WRITERS_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/random.h"
#include "tests/simulation/coordination/coordination_ports.h"

namespace flotilla::simulation {

// Keys have the form "d/{tag}1", so that a prefix spans the slots of all tags.
enum class KeyFamily : char {
  kData = 'd',
  kHash = 'h',
  kLock = 'l',      // has one key for each tag
  kResource = 'r',  // has one key for each tag, which the lock protects
  kService = 's',   // is attached to leases
};
std::string DrawKey(Random& random, KeyFamily family, const std::string& tag);
// The splits of the run divide these tags.
const std::string& DrawTag(Random& random, const ClusterRun& run);

class KeyWriters {
 public:
  // Both outlive the writers.
  KeyWriters(ClusterRun& run, CoordinationPorts& ports);

  void Start();
  void Stop() { is_stopped_ = true; }

 private:
  struct Session {
    std::string token;  // empty: it must be opened
    uint64_t sequence = 0;
  };
  // One writer has at most one call under way, apart from the copies that it has given up on.
  using Sessions = std::map<std::string, Session>;

  void WriteLater(int writer);
  void Write(int writer);
  void Send(int writer, const std::string& tag, const v1::RequestHeader& header,
            const v1::PipelineOperation& operation);
  v1::PipelineOperation DrawWrite(const std::string& tag);
  void DrawBatch(const std::string& tag, v1::PipelineOperation& operation);
  void DrawRedisWrite(const std::string& tag, v1::PipelineOperation& operation);
  std::string DrawAnyKey(const std::string& tag);
  uint64_t DrawTtl() { return random_.Between(1, random_.Chance(1, 2) ? 30 : 1'500); }
  std::string NewValue() { return std::to_string(++values_); }

  ClusterRun& run_;
  CoordinationPorts& ports_;
  Random random_;
  const Duration think_mean_;
  std::map<int, Sessions> sessions_;  // by writer
  uint64_t values_ = 0;
  bool is_stopped_ = false;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_COORDINATION_KEY_WRITERS_H_
