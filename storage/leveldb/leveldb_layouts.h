// The layouts of private classes of LevelDB, whose version cmake/FlotillaDependencies.cmake checks.
#ifndef FLOTILLA_STORAGE_LEVELDB_LEVELDB_LAYOUTS_H_
#define FLOTILLA_STORAGE_LEVELDB_LEVELDB_LAYOUTS_H_

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

namespace flotilla::storage {

// Inside LevelDB, a row's key is followed by its sequence number and kind.
inline constexpr size_t kKeyTrailerBytes = 8;

struct LevelDBSnapshotLayout {  // SnapshotImpl
  void* vtable;
  void* neighbours[2];
  uint64_t sequence;
};
struct LevelDBTableLayout {  // FileMetaData
  int counters[2];
  uint64_t number;
  uint64_t bytes;
  // Keys with their trailers.
  std::string first_row;
  std::string last_row;
};
struct LevelDBEditLayout {  // VersionEdit; only its size matters
  std::string comparator;
  uint64_t numbers[4];
  bool flags[5];
  std::vector<char> pointers;
  std::set<char> removed;
  std::vector<char> added;
};
struct LevelDBCompactionLayout {  // the start of Compaction
  int level;
  uint64_t table_bytes;
  void* version;
  LevelDBEditLayout edit;
  std::vector<LevelDBTableLayout*> upper_inputs;
  std::vector<LevelDBTableLayout*> lower_inputs;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_LEVELDB_LAYOUTS_H_
