// Reads a log directory and decides which of its contents are valid. Blocking.
//
// The rule ("CTRL" of Alagappan et al., FAST 2018): an unreadable batch of LSN x is an unsynced
// tail, and cut, only when it is in the last segment and x is greater than the durable_lsn of every
// readable batch. Otherwise acknowledged data is damaged: reading goes on at the next whole batch,
// and LogReplay decides what each group has lost.
#ifndef FLOTILLA_STORAGE_WAL_LOG_RECOVERY_H_
#define FLOTILLA_STORAGE_WAL_LOG_RECOVERY_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/disk.h"
#include "base/ids.h"
#include "storage/log.h"
#include "storage/wal/log_format.h"
#include "storage/wal/log_group.h"
#include "storage/wal/log_segment_map.h"

namespace flotilla::storage {

// The last segment, when it still lacks its footer.
struct OpenTail {
  SegmentNumber segment;
  uint64_t salt = 0;
  uint64_t offset = 0;  // behind the last batch that counts
};

struct RecoveredLog {
  Recovery recovery;
  std::map<ShardId, LogGroup> groups;
  SegmentMap segments;
  std::vector<std::string> spares;  // paths
  SegmentNumber last_segment;
  SegmentNumber first_needed_segment;
  Lsn last_lsn;
  uint64_t lifecycle_items = 0;
  uint64_t unreadable_blocks = 0;
  SegmentNumber last_damaged;  // the newest segment of which a part cannot be read
  uint64_t group_count = 0;    // what BatchHeader::groups goes on from
  std::optional<OpenTail> tail;
};

// Reads the log's durable contents. Its only side effect is to sync writes that were still pending.
// A missing directory is an empty log. Errors: see Log::Open.
absl::StatusOr<RecoveredLog> ReadLog(const LogOptions& options, Disk& disk);

// Writes the tail's footer, which prevents appends after a cut (cqlite#1390: torn bytes left in
// front of later, acknowledged ones). If space is short, also frees the rest of the file: each
// start needs a new segment, so frequent restarts would leave many nearly empty ones.
absl::Status CloseRecoveredLog(const LogOptions& options, Disk& disk, RecoveredLog& log);

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_WAL_LOG_RECOVERY_H_
