// The transactions across shards that a recovery finds open, for its report.
#ifndef FLOTILLA_NODE_RECOVERY_OPEN_TXNS_H_
#define FLOTILLA_NODE_RECOVERY_OPEN_TXNS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "base/ids.h"
#include "kv/applied_state.h"
#include "kv/commands/txn_ids.h"

namespace flotilla::node {

// What one shard has of a transaction. The ordinary rules end it once the nodes run (decision 38).
struct OpenTxn {
  enum class Outcome : uint8_t {
    kCommit,
    kAbort,
    kAskHome,  // another shard has its home slot
  };

  ShardId shard;
  kv::TxnId id;
  Outcome outcome = Outcome::kAskHome;
  std::vector<std::string> keys{};  // that it has yet to write in this shard
  uint32_t database = 0;            // of those keys
};

// Leaves out what concerns only slots that the shard no longer owns.
std::vector<OpenTxn> OpenTxnsIn(const kv::AppliedState& state);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_RECOVERY_OPEN_TXNS_H_
