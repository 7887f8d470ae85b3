// Verifies that a table still holds what LevelDB wrote. Snapshots copy files, so undetected
// corruption would otherwise reach a healthy replica under a valid checksum.
#ifndef FLOTILLA_STORAGE_LEVELDB_LEVELDB_TABLE_CHECK_H_
#define FLOTILLA_STORAGE_LEVELDB_LEVELDB_TABLE_CHECK_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/disk.h"

namespace flotilla::storage {

bool IsLevelDBTable(std::string_view file_name);

// LevelDB stores checksums masked, because it computes checksums over data that holds checksums.
inline uint32_t MaskCrc(uint32_t crc) { return ((crc >> 15) | (crc << 17)) + 0xa282ead8u; }

// A plain block begins with a row that shares 0 bytes with the key before it, and a compressed one
// with its plain size.
inline bool IsCompressedBlock(std::string_view start) { return !start.empty() && start[0] != 0; }

// Tells a table from another one under its name, whose blocks would pass their checksums. The first
// key includes LevelDB's sequence number, and the MANIFEST records it along with the size.
struct TableIdentity {
  uint64_t bytes = 0;
  uint32_t first_key_crc32c = 0;
};
// Reads the start of the file, and the index if that start is compressed. kDataLoss when no row
// begins there.
absl::StatusOr<TableIdentity> IdentifyTable(const File& file, const std::string& path);
// kDataLoss when they differ.
absl::Status CheckSameTable(const TableIdentity& found, const TableIdentity& expected,
                            const std::string& path);

// Returns whether its filter is sound, which LevelDB can do without. kDataLoss when its index is
// not.
absl::StatusOr<bool> CheckLevelDBIndex(Disk& disk, const std::string& path);
// Reads all of it and compares the checksums of its blocks. kDataLoss when one is wrong.
absl::Status CheckLevelDBTable(Disk& disk, const std::string& path);

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_LEVELDB_TABLE_CHECK_H_
