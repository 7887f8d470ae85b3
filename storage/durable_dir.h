// What engines and snapshots do with directories so that they survive a crash.
#ifndef FLOTILLA_STORAGE_DURABLE_DIR_H_
#define FLOTILLA_STORAGE_DURABLE_DIR_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "base/disk.h"

namespace flotilla::storage {

// Makes the names in `dir`, its own name and its parent's name durable: a replica's directory is
// shards/<shard>/<generation>, and both parts may be new.
absl::Status SyncDirAndParents(Disk& disk, const std::string& dir);

// Creates it, unless it is there already. kAlreadyExists, nothing changed, when it is not empty.
absl::Status CreateEmptyDir(Disk& disk, const std::string& dir);

// The size of the files directly in `dir`. What cannot be read counts as empty.
uint64_t BytesIn(Disk& disk, const std::string& dir);

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_DURABLE_DIR_H_
