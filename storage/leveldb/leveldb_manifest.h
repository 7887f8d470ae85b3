// Reads LevelDB's MANIFEST, the log of edits that says which tables make up the database, as far as
// durability needs it: how much of the file is sound, and which tables it names. The layout is
// LevelDB 1.23's (its doc/log_format.md and db/version_edit.cc).
#ifndef FLOTILLA_STORAGE_LEVELDB_LEVELDB_MANIFEST_H_
#define FLOTILLA_STORAGE_LEVELDB_LEVELDB_MANIFEST_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace flotilla::storage {

// A length of a MANIFEST that is known to be synced. Encoded, it is the note of a DurablePoint
// (docs/formats.md). An empty note is {0, 0}: nothing is known.
struct ManifestPosition {
  uint64_t number = 0;
  uint64_t synced_bytes = 0;

  friend bool operator==(const ManifestPosition&, const ManifestPosition&) = default;
};
std::string EncodeManifestPosition(const ManifestPosition& position);
absl::StatusOr<ManifestPosition> DecodeManifestPosition(std::string_view note);

struct ManifestTable {
  uint64_t bytes = 0;
  uint64_t level = 0;
  // These two are user keys, without LevelDB's trailer.
  std::string first_key;
  std::string last_key;
  uint32_t first_key_crc32c = 0;  // of the key with its trailer

  friend bool operator==(const ManifestTable&, const ManifestTable&) = default;
};

struct ManifestContents {
  uint64_t valid_bytes = 0;                  // the end of the last whole record
  std::map<uint64_t, ManifestTable> tables;  // by number, as of valid_bytes

  // Returns the end of a range of about `bytes` that starts after the key `from`. The end is a
  // table's last key, or nullopt if the range covers the rest of the database.
  std::optional<std::string> EndOfPart(std::string_view from, uint64_t bytes) const;
  // Returns the numbers of the tables that end in such a range.
  std::vector<uint64_t> TablesOfPart(std::string_view from,
                                     const std::optional<std::string>& end) const;
};

// Reads what of `bytes` is sound. An invalid end is left out when it is one record that starts at
// or after `synced_bytes`, for that may be a write that a power cut tore: LevelDB syncs each record
// before it writes the next. All other damage is kDataLoss.
absl::StatusOr<ManifestContents> ReadManifest(std::string_view bytes, uint64_t synced_bytes);

// Appends an edit that sets the sequence number of the newest write.
void AppendLastSequence(uint64_t sequence, std::string& manifest);

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_LEVELDB_MANIFEST_H_
