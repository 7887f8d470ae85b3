// LevelDB's LRU cache, which a reader can bypass. ReadOptions::fill_cache only keeps new blocks out
// of the cache, so a scrub would take the cached ones from memory and miss damage to their files.
#ifndef FLOTILLA_STORAGE_LEVELDB_BLOCK_CACHE_H_
#define FLOTILLA_STORAGE_LEVELDB_BLOCK_CACHE_H_

#include <cstddef>
#include <cstdint>
#include <memory>

#include "leveldb/cache.h"

namespace flotilla::storage {

class BlockCache final : public leveldb::Cache {
 public:
  // While one of these lives, its thread's lookups find nothing.
  class Bypass {
   public:
    Bypass() { is_bypassed = true; }
    ~Bypass() { is_bypassed = false; }
    Bypass(const Bypass&) = delete;
    Bypass& operator=(const Bypass&) = delete;
  };

  explicit BlockCache(size_t bytes) : cache_(leveldb::NewLRUCache(bytes)) {}

  Handle* Lookup(const leveldb::Slice& key) override {
    return is_bypassed ? nullptr : cache_->Lookup(key);
  }
  Handle* Insert(const leveldb::Slice& key, void* value, size_t charge,
                 void (*deleter)(const leveldb::Slice&, void*)) override {
    return cache_->Insert(key, value, charge, deleter);
  }
  void Release(Handle* handle) override { cache_->Release(handle); }
  void* Value(Handle* handle) override { return cache_->Value(handle); }
  void Erase(const leveldb::Slice& key) override { cache_->Erase(key); }
  uint64_t NewId() override { return cache_->NewId(); }
  void Prune() override { cache_->Prune(); }
  size_t TotalCharge() const override { return cache_->TotalCharge(); }

 private:
  static inline thread_local bool is_bypassed = false;
  const std::unique_ptr<leveldb::Cache> cache_;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_BLOCK_CACHE_H_
