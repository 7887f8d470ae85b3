// Estimates how much of a database's tables is garbage: deletions, and rows that were deleted or
// replaced since. It draws bytes of the tables and asks whether the row at each is still the newest
// of its key. So writes keep no account, the cost is the same for a database of any size, and the
// answer holds however the tables came about: before a restart, by a snapshot or by a split.
//
// The layout is LevelDB 1.23's (its doc/table_format.md). Calls block.
#ifndef FLOTILLA_STORAGE_LEVELDB_LEVELDB_GARBAGE_H_
#define FLOTILLA_STORAGE_LEVELDB_LEVELDB_GARBAGE_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/random.h"
#include "storage/leveldb/leveldb_database.h"
#include "storage/leveldb/leveldb_manifest.h"
#include "storage/leveldb/open_files.h"

namespace flotilla::storage {

class GarbageSampler {
 public:
  // All outlive this, and so must the tables of `contents` (LevelDBEnv::RemovalPause).
  GarbageSampler(LevelDBDatabase& database, OpenFiles& files, const std::string& dir,
                 const ManifestContents& contents)
      : database_(database),
        files_(files),
        dir_(dir),
        contents_(contents),
        random_(contents.valid_bytes) {}

  // Returns the bytes of garbage in the tables with these numbers.
  absl::StatusOr<uint64_t> Estimate(const std::vector<uint64_t>& tables, uint64_t samples);
  // The samples of the last estimate that were no garbage.
  std::vector<std::string> TakeLiveKeys() { return std::move(live_keys_); }

 private:
  struct Block {
    std::string last_key;  // no key of the block is above it
    uint64_t offset = 0;
    uint64_t bytes = 0;
  };
  struct Row {
    std::string key;
    uint64_t trailer = 0;  // the sequence number and the kind
    uint64_t value_bytes = 0;
    uint64_t end = 0;  // the offset in its block, scaled down if that is compressed
  };

  absl::StatusOr<std::string> Read(uint64_t table, uint64_t offset, uint64_t bytes);
  absl::StatusOr<std::vector<Row>> RowsOf(uint64_t table, const Block& block);
  // Returns at least one block.
  absl::StatusOr<const std::vector<Block>*> BlocksOf(uint64_t table);
  absl::StatusOr<Row> RowAt(uint64_t table, uint64_t position);
  absl::StatusOr<bool> IsGarbage(uint64_t table, const Row& row);
  absl::StatusOr<bool> HasNewer(uint64_t table, const Row& row);

  LevelDBDatabase& database_;
  OpenFiles& files_;
  const std::string& dir_;
  const ManifestContents& contents_;
  Random random_;
  std::vector<std::string> live_keys_;
  std::map<uint64_t, std::vector<Block>> blocks_;  // by table
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_LEVELDB_GARBAGE_H_
