#include "storage/leveldb/row_cache.h"

#include "base/coding.h"
#include "base/limit.h"

namespace flotilla::storage {

namespace {

// A larger row fills a block, which this cache or the page cache holds already.
FLOTILLA_LIMIT(size_t, kRowBytesMax, 2 << 10, 16);
constexpr size_t kOverheadBytes = 128;

void DeleteRow(const leveldb::Slice&, void* row) { delete static_cast<std::string*>(row); }

}  // namespace

RowCache::RowCache(leveldb::Cache& shared) : shared_(shared) {
  PutFixed64(cache_key_, shared.NewId());
}

std::optional<std::string> RowCache::Find(std::string_view key) {
  leveldb::Cache::Handle* const found = shared_.Lookup(CacheKey(key));
  if (found == nullptr) return std::nullopt;
  std::string value = *static_cast<const std::string*>(shared_.Value(found));
  shared_.Release(found);
  return value;
}

void RowCache::Add(std::string_view key, const std::string& value) {
  const size_t bytes = key.size() + value.size();
  if (bytes > kRowBytesMax) return;
  used_ = true;
  shared_.Release(
      shared_.Insert(CacheKey(key), new std::string(value), bytes + kOverheadBytes, DeleteRow));
}

void RowCache::Forget(std::string_view key) {
  if (used_) shared_.Erase(CacheKey(key));
}

const std::string& RowCache::CacheKey(std::string_view key) {
  cache_key_.resize(sizeof(uint64_t));
  return cache_key_.append(key);
}

}  // namespace flotilla::storage
