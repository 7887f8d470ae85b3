// Rows of one database that were read lately. One hash lookup finds them, where LevelDB searches a
// memtable and an index, a filter and a block of several tables. They share the block cache's
// budget.
//
// Only the engine's writer uses it, so a row can never be added after a write has replaced it.
#ifndef FLOTILLA_STORAGE_LEVELDB_ROW_CACHE_H_
#define FLOTILLA_STORAGE_LEVELDB_ROW_CACHE_H_

#include <optional>
#include <string>
#include <string_view>

#include "leveldb/cache.h"

namespace flotilla::storage {

class RowCache {
 public:
  explicit RowCache(leveldb::Cache& shared);

  std::optional<std::string> Find(std::string_view key);
  void Add(std::string_view key, const std::string& value);
  void Forget(std::string_view key);

 private:
  const std::string& CacheKey(std::string_view key);

  leveldb::Cache& shared_;
  std::string cache_key_;  // this database's id in the shared cache, then the latest key
  bool used_ = false;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_ROW_CACHE_H_
