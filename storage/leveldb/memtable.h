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
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_set.h"
#include "absl/functional/function_ref.h"
#include "base/mutex.h"
#include "leveldb/iterator.h"
#include "storage/engine.h"
#include "storage/leveldb/leveldb_durability.h"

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
  // that it makes on this thread come from `open`.
  class Scope {
   public:
    using Open = absl::FunctionRef<std::unique_ptr<leveldb::Iterator>(Memtable*)>;
    explicit Scope(Open open) : open_(open), outer_(std::exchange(innermost, this)) {}
    ~Scope() { innermost = outer_; }
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;

    static std::unique_ptr<leveldb::Iterator> NewIterator(Memtable& table) {
      return innermost == nullptr ? table.NewIterator(std::nullopt) : innermost->open_(&table);
    }

   private:
    static inline thread_local Scope* innermost = nullptr;
    const Open open_;
    Scope* const outer_;
  };

  // What Add has done on this thread since the writer cleared this. LevelDB's Write does not say.
  static inline thread_local Replacements added_on_this_thread;

  // Names the rows that this thread is about to add. LevelDB passes them one by one, which would
  // make each wait for its own cache misses. It is only a hint.
  class Lookahead {
   public:
    explicit Lookahead(const WriteBatch& batch) : rows_(batch.operations()) { current = this; }
    ~Lookahead() { current = nullptr; }
    Lookahead(const Lookahead&) = delete;
    Lookahead& operator=(const Lookahead&) = delete;

   private:
    friend class Memtable;
    static inline thread_local Lookahead* current = nullptr;
    const std::span<const WriteBatch::Operation> rows_;
    size_t added_ = 0;
  };

  // Sequence numbers must rise.
  void Add(uint64_t trailer, std::string_view key, std::string_view value);
  // Returns the newest version up to that sequence number, or null.
  const Version* Find(std::string_view key, uint64_t as_of) const;
  // Its keys end with their trailers. With `as_of`, it has one version of each row: the one that
  // Find returns, or else the oldest.
  std::unique_ptr<leveldb::Iterator> NewIterator(std::optional<uint64_t> as_of);
  // Leaves out the versions that were replaced up to that sequence number. It only moves forward.
  std::unique_ptr<leveldb::Iterator> NewFlushIterator(uint64_t replaced_upto);
  // The size of the rows and versions, without the indexes.
  size_t bytes() const { return bytes_.load(std::memory_order_relaxed); }

 private:
  class Iterator;

  // The key follows it in memory.
  struct Row {
    std::atomic<const Version*> newest;
    std::atomic<Row*> next;  // among the sorted rows
    uint32_t key_bytes;
    uint32_t newest_value_bytes;  // spares Add a miss of the processor's cache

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
  struct OnlyHash {
    size_t hash;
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
    // This finds the probable row of a key without reading it.
    bool operator()(const HashedRow& a, OnlyHash b) const { return a.hash == b.hash; }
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
  void Prefetch(Lookahead& ahead) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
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
