// What the next batch of a queue will probably need besides its declared keys. The batch reads that
// at its start, and includes it in a reservation.
//
// That should be the list of a job queue, but not the key of its next job. A batch that reserved
// such a key, and then waited for the list, would deadlock with the batch that is taking the job.
#ifndef FLOTILLA_SERVER_CORE_SCRIPTS_EXPECTED_READS_H_
#define FLOTILLA_SERVER_CORE_SCRIPTS_EXPECTED_READS_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "kv/commands/redis_call.h"

namespace flotilla::server::scripts {

struct UsedKeys {
  std::vector<kv::redis::KeyToCopy> reads;
  std::set<std::string> derived;  // those whose names seem to come from replies
};

class ExpectedReads {
 public:
  // The same jobs run again, and will probably need the same data.
  void OnConflict(UsedKeys used);
  // Other jobs follow, so only the fields remain that the last two batches have both used.
  void OnSuccess(UsedKeys used);
  void Clear() { keys_.clear(); }

  bool empty() const { return keys_.empty(); }
  std::vector<kv::redis::KeyToCopy> List() const;

 private:
  struct Key {
    kv::redis::KeyToCopy read;
    std::vector<std::string> last_fields;  // at the last success
    uint64_t last_batch = 0;
    uint64_t uses = 0;
    bool is_derived = false;
    bool is_for_retry = false;
  };

  Key& Use(const std::string& name, const UsedKeys& used);
  void EndBatch();

  std::map<std::string, Key> keys_;
  uint64_t batch_ = 1;
};

}  // namespace flotilla::server::scripts

#endif  // FLOTILLA_SERVER_CORE_SCRIPTS_EXPECTED_READS_H_
