// The layouts of private classes of LevelDB, whose version cmake/FlotillaDependencies.cmake checks.
#ifndef FLOTILLA_STORAGE_LEVELDB_LEVELDB_LAYOUTS_H_
#define FLOTILLA_STORAGE_LEVELDB_LEVELDB_LAYOUTS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "leveldb/db.h"
#include "leveldb/options.h"

namespace flotilla::storage {

// Inside LevelDB, a row's key is followed by its sequence number and kind.
inline constexpr size_t kKeyTrailerBytes = 8;
inline std::string_view WithoutTrailer(std::string_view key) {
  return {key.data(), key.size() - std::min(key.size(), kKeyTrailerBytes)};
}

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
struct LevelDBMemtableLayout {  // the start of MemTable
  void* replacement;            // in the place of its comparator
  void* unused;
  int references;
};

struct LevelDBLookUpLayout {  // the start of LookupKey
  const char* length;
  const char* key;
  const char* end_of_trailer;
};

inline constexpr int kLevelCount = 7;

struct LevelDBVersionLayout {  // Version
  void* owner;
  void* neighbours[2];
  int references;
  std::vector<LevelDBTableLayout*> tables[kLevelCount];
  void* table_with_many_seeks;
  int its_level;
  double fullness;  // From 1 on, the fullest level is compacted.
  int fullest_level;
};

struct LevelDBVersionsLayout {  // the start of VersionSet
  leveldb::Env* env;
  std::string name;
  leveldb::Options* options;  // the database's own copy
  void* cache_and_comparator[3];
  uint64_t numbers[5];
  void* manifest[2];
  LevelDBVersionLayout list_head;
  LevelDBVersionLayout* current;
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
  // The tables in the range of the inputs, one level below the output.
  std::vector<LevelDBTableLayout*> grandparents;
  size_t next_grandparent;
  bool has_begun;
  uint64_t overlapped_bytes;  // of the grandparents that the current output table has passed
};

inline uint64_t BytesOfTables(const std::vector<LevelDBTableLayout*>& tables) {
  uint64_t bytes = 0;
  for (const LevelDBTableLayout* table : tables) bytes += table->bytes;
  return bytes;
}

inline uint64_t SequenceOf(const leveldb::Snapshot* snapshot) {
  return reinterpret_cast<const LevelDBSnapshotLayout*>(snapshot)->sequence;
}

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_LEVELDB_LAYOUTS_H_
