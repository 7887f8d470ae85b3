// The memtable that LevelDB uses in place of its skip list (decision 45).
//
// A hash table finds a key's row, which lists its versions from new to old. New keys are sorted
// only when an iterator needs them, so writes and gets never search, and an iterator steps over any
// number of old versions at once.
#ifndef FLOTILLA_STORAGE_LEVELDB_MEMTABLE_H_
#define FLOTILLA_STORAGE_LEVELDB_MEMTABLE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_set.h"
#include "absl/functional/function_ref.h"
#include "base/mutex.h"
#include "leveldb/iterator.h"

namespace flotilla::storage {

// One thread at a time adds, and any number read meanwhile.
class Memtable {
 public:
  // The value follows it in memory.
  struct Version {
    const Version* older;
    uint64_t trailer;  // the sequence number and the kind, as in LevelDB's keys
    size_t value_bytes;

    uint64_t sequence() const { return trailer >> 8; }
    bool is_deletion() const { return (trailer & 0xff) == 0; }
    std::string_view value() const {
      return {reinterpret_cast<const char*>(this + 1), value_bytes};
    }
  };

  // LevelDB does not say what it wants an iterator for. While one of these lives, the iterators
  // that it makes on this thread get their argument from `as_of`.
  class Scope {
   public:
    using AsOf = absl::FunctionRef<std::optional<uint64_t>()>;
    explicit Scope(AsOf as_of) : as_of_(as_of), outer_(std::exchange(innermost, this)) {}
    ~Scope() { innermost = outer_; }
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;

    static std::optional<uint64_t> Current() {
      return innermost == nullptr ? std::nullopt : innermost->as_of_();
    }

   private:
    static inline thread_local Scope* innermost = nullptr;
    const AsOf as_of_;
    Scope* const outer_;
  };

  // Sequence numbers must rise.
  void Add(uint64_t trailer, std::string_view key, std::string_view value);
  // Returns the newest version up to that sequence number, or null.
  const Version* Find(std::string_view key, uint64_t as_of) const;
  // Its keys end with their trailers. With `as_of`, it has only the versions that Find returns.
  std::unique_ptr<leveldb::Iterator> NewIterator(std::optional<uint64_t> as_of);
  // The size of the rows and versions, without the indexes.
  size_t bytes() const { return bytes_.load(std::memory_order_relaxed); }

 private:
  class Iterator;

  // The key follows it in memory.
  struct Row {
    std::atomic<const Version*> newest;
    std::atomic<Row*> next;  // among the sorted rows
    size_t key_bytes;

    std::string_view key() const { return {reinterpret_cast<const char*>(this + 1), key_bytes}; }
    const Version* AsOf(uint64_t sequence) const;
  };

  class Arena {
   public:
    // Returns memory for `head_bytes`, which a copy of `tail` follows.
    void* Allocate(size_t head_bytes, std::string_view tail);

   private:
    std::vector<std::unique_ptr<char[]>> blocks_;
    char* free_ = nullptr;
    size_t free_bytes_ = 0;
  };

  // The hash table stores the hashes, so that it can grow without reading the rows.
  struct HashedRow {
    size_t hash;
    Row* row;
    std::string_view key() const { return row->key(); }
  };
  struct StoredHash {
    using is_transparent = void;
    size_t operator()(const auto& one) const { return one.hash; }
  };
  struct SameKey {
    using is_transparent = void;
    bool operator()(const auto& a, const auto& b) const {
      return a.hash == b.hash && a.key() == b.key();
    }
  };
  struct KeyOrder {
    using is_transparent = void;
    bool operator()(const Row* a, const Row* b) const { return a->key() < b->key(); }
    bool operator()(const Row* a, std::string_view b) const { return a->key() < b; }
    bool operator()(std::string_view a, const Row* b) const { return a < b->key(); }
  };

  // Returns the last row before `key` and the first from it on; nullopt stands behind all keys.
  // Both are null if MemoryOnly does not allow the work.
  std::pair<const Row*, const Row*> RowsAround(std::optional<std::string_view> key);
  bool SortNewRows() ABSL_EXCLUSIVE_LOCKS_REQUIRED(order_mu_);

  mutable Mutex mu_;
  absl::flat_hash_set<HashedRow, StoredHash, SameKey> by_key_ ABSL_GUARDED_BY(mu_);
  std::vector<Row*> unsorted_ ABSL_GUARDED_BY(mu_);
  // Keys lie apart from the values, so that more of them fit into the processor's cache.
  Arena rows_;
  Arena versions_;
  std::atomic<size_t> bytes_ = 0;

  // Sorting may take long, and must not hold up writes and gets.
  Mutex order_mu_ ABSL_ACQUIRED_BEFORE(mu_);
  absl::btree_set<Row*, KeyOrder> sorted_ ABSL_GUARDED_BY(order_mu_);
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_MEMTABLE_H_
