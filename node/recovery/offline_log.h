// Appends to the write-ahead log of a stopped node, on the caller's thread.
#ifndef FLOTILLA_NODE_RECOVERY_OFFLINE_LOG_H_
#define FLOTILLA_NODE_RECOVERY_OFFLINE_LOG_H_

#include <map>

#include "absl/status/status.h"
#include "storage/log.h"

namespace flotilla::node {

// Writes the records as one batch, and closes the log. They are durable if it returns OK.
// kResourceExhausted if the disk is full; other errors are those of the log.
absl::Status AppendOffline(const storage::LogOptions& options, Disk& disk, Clock& clock,
                           Random random, const std::map<ShardId, storage::LogRecord>& records);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_RECOVERY_OFFLINE_LOG_H_
