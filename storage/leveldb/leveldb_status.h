// Errors across the border to LevelDB, whose Status has fewer codes than ours.
#ifndef FLOTILLA_STORAGE_LEVELDB_LEVELDB_STATUS_H_
#define FLOTILLA_STORAGE_LEVELDB_LEVELDB_STATUS_H_

#include <string_view>

#include "absl/status/status.h"
#include "leveldb/slice.h"
#include "leveldb/status.h"

namespace flotilla::storage {

// Never returns NotFound, which LevelDB would hand to a reader as if the row did not exist. LevelDB
// asks only for files that it needs, so kNotFound becomes Corruption, as kDataLoss does. Everything
// else becomes an IOError.
leveldb::Status ToLevelDB(const absl::Status& status);
// Never returns kNotFound: the caller of DB::Get looks for an absent row first. An IOError becomes
// kUnavailable; LevelDBEnv::failure may have a more precise error.
absl::Status FromLevelDB(const leveldb::Status& status);

inline leveldb::Slice ToSlice(std::string_view bytes) { return {bytes.data(), bytes.size()}; }
inline std::string_view ToView(const leveldb::Slice& slice) { return {slice.data(), slice.size()}; }

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_LEVELDB_STATUS_H_
