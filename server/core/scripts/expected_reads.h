// What the next batch of a queue will probably need besides its declared keys. The batch reads that
// at its start, and includes it in a reservation.
#ifndef FLOTILLA_SERVER_CORE_SCRIPTS_EXPECTED_READS_H_
#define FLOTILLA_SERVER_CORE_SCRIPTS_EXPECTED_READS_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "kv/commands/redis_call.h"

namespace flotilla::server::scripts {

class ExpectedReads {
 public:
  // The same jobs run again, so all that they have used is expected.
  void OnConflict(std::vector<kv::redis::KeyToCopy> used);
  // Other jobs follow, so only what two recent batches have used is expected: the list of a job
  // queue, but not the keys of its jobs.
  void OnSuccess(std::vector<kv::redis::KeyToCopy> used);
  void Clear() { keys_.clear(); }

  std::vector<kv::redis::KeyToCopy> List() const;

 private:
  struct Key {
    kv::redis::KeyToCopy read;
    std::vector<std::string> last_fields;  // at the last success
    uint64_t last_batch = 0;
    uint64_t successes = 0;
  };

  void EndBatch();

  std::map<std::string, Key> keys_;
  uint64_t batch_ = 1;
  uint64_t last_success_ = 0;
};

}  // namespace flotilla::server::scripts

#endif  // FLOTILLA_SERVER_CORE_SCRIPTS_EXPECTED_READS_H_
