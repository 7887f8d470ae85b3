// A Batch or Txn is *wide* if one command of one slot cannot carry it: its keys span slots, it
// counts a range, or it has more than Limits::max_operations items. It then becomes a kv::BeginTxn.
#ifndef FLOTILLA_SERVER_CORE_CODEC_CROSS_SLOT_TXN_H_
#define FLOTILLA_SERVER_CORE_CODEC_CROSS_SLOT_TXN_H_

#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "base/bytes.h"
#include "kv/command.h"
#include "kv/commands/limits.h"
#include "kv/commands/txn_operations.h"
#include "node/api/request.h"

namespace flotilla::server {

// Validates any command, and turns a wide Batch or Txn into a BeginTxn. `ranges` are the range
// counts of a Txn. `why_cross_slot` gets the rule that the call would break as one command, unless
// it has ranges.
absl::Status ValidateOrWiden(kv::Command& command, std::vector<kv::RangeCount> ranges,
                             const kv::Limits& limits, SharedBytes& why_cross_slot);

// A cluster below version 3 refuses a wide call as invalid, as it always has. This gives that form
// to the node's request for an upgrade, and leaves other errors alone.
void RefuseAsBeforeUpgrade(std::string_view why_cross_slot, bool maybe_tried, node::Error& error);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_CODEC_CROSS_SLOT_TXN_H_
