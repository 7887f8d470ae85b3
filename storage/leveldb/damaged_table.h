// Finds out which rows of a table can still be read, and which keys its other blocks may hold.
// Everything blocks; one thread.
#ifndef FLOTILLA_STORAGE_LEVELDB_DAMAGED_TABLE_H_
#define FLOTILLA_STORAGE_LEVELDB_DAMAGED_TABLE_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "base/disk.h"
#include "leveldb/iterator.h"
#include "storage/leveldb/leveldb_manifest.h"
#include "storage/partial_state.h"

namespace flotilla::storage {

// The order of keys with their trailers: by key, and the newest version of a key first.
int CompareVersions(std::string_view a, std::string_view b);
// Sorts before all versions of the key.
std::string BeforeVersionsOf(std::string_view key);
bool IsDeletion(std::string_view version);

struct DamagedTable {
  // Adjacent blocks that are sound, by their first and last keys with trailers.
  struct Stretch {
    std::string first;
    std::string last;
  };

  std::string path;
  // The file counts up to here. If its index or footer is damaged, `new_end` takes their place.
  uint64_t bytes = 0;
  std::string new_end{};
  std::vector<Stretch> sound{};
  // The keys whose newest version in this table may be unreadable.
  KeyRanges unknown{};
};

// Reads the whole table. A missing or foreign file has no sound rows. Errors are those that do not
// prove damage, such as a missing permission.
absl::StatusOr<DamagedTable> ExamineTable(Disk& disk, std::string path,
                                          const ManifestTable& listed);

// An open table, which ignores its filter.
class TableReader {
 public:
  // `table` outlives the reader.
  static absl::StatusOr<std::unique_ptr<TableReader>> Open(Disk& disk, const DamagedTable& table);
  virtual ~TableReader() = default;

  // Passes over damaged blocks, and shows that only in its status. It must not outlive the reader.
  virtual std::unique_ptr<leveldb::Iterator> NewIterator() const = 0;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_DAMAGED_TABLE_H_
