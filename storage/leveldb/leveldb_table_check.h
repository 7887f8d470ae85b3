// Verifies that a table still holds what LevelDB wrote. Snapshots copy files, so undetected
// corruption would otherwise reach a healthy replica under a valid checksum.
#ifndef FLOTILLA_STORAGE_LEVELDB_LEVELDB_TABLE_CHECK_H_
#define FLOTILLA_STORAGE_LEVELDB_LEVELDB_TABLE_CHECK_H_

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "base/disk.h"

namespace flotilla::storage {

bool IsLevelDBTable(std::string_view file_name);

// Reads all of it and compares the checksums of its blocks. kDataLoss when one is wrong.
absl::Status CheckLevelDBTable(Disk& disk, const std::string& path);

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_LEVELDB_TABLE_CHECK_H_
