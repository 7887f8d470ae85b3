// Wraps one of LevelDB's internal iterators, which also stop at deleted and replaced rows. It obeys
// MemoryOnly, counts the steps, and ends at an upper bound, which LevelDB lacks.
#ifndef FLOTILLA_STORAGE_LEVELDB_METERED_ITERATOR_H_
#define FLOTILLA_STORAGE_LEVELDB_METERED_ITERATOR_H_

#include <memory>
#include <string>
#include <string_view>

#include "leveldb/iterator.h"
#include "storage/leveldb/block_cache.h"
#include "storage/leveldb/leveldb_layouts.h"
#include "storage/leveldb/leveldb_status.h"
#include "storage/leveldb/memory_only.h"
#include "storage/leveldb/skipped_rows.h"

namespace flotilla::storage {

class MeteredIterator final : public leveldb::Iterator {
 public:
  // The state that the iterator shares with the RowIterator above it.
  struct Walk {
    SkippedRows::Run run;
    std::string upper_bound{};  // exclusive; empty if there is none
    bool bypasses_cache = false;
  };
  // For the merging iterator that LevelDB makes next on this thread.
  static inline thread_local Walk* next_walk = nullptr;

  // Takes `rows`, and returns the iterator to use in its place. `walk` may be null.
  static leveldb::Iterator* Wrap(leveldb::Iterator* rows, Walk* walk) {
    return walk != nullptr || MemoryOnly::active() ? new MeteredIterator(rows, walk) : rows;
  }

  bool Valid() const override { return !IsRefused() && is_valid_; }
  leveldb::Slice key() const override { return rows_->key(); }
  leveldb::Slice value() const override { return rows_->value(); }
  leveldb::Status status() const override {
    return IsRefused() ? MemoryOnly::NotInMemory() : rows_->status();
  }

  void SeekToFirst() override { Move(&Iterator::SeekToFirst); }
  void SeekToLast() override { Move(&Iterator::SeekToLast); }
  void Seek(const leveldb::Slice& key) override { Move(&Iterator::Seek, key); }
  void Next() override { Move(&Iterator::Next); }
  void Prev() override { Move(&Iterator::Prev); }

 private:
  MeteredIterator(leveldb::Iterator* rows, Walk* walk) : rows_(rows), walk_(walk) {}

  bool IsRefused() const { return bytes_left_ != nullptr && *bytes_left_ == 0; }

  template <typename Step, typename... Arguments>
  void Move(Step step, const Arguments&... arguments) {
    if (IsRefused()) return;
    if (walk_ != nullptr && walk_->bypasses_cache) {
      const BlockCache::Bypass bypass;
      (*rows_.*step)(arguments...);
    } else {
      (*rows_.*step)(arguments...);
    }
    is_valid_ = rows_->Valid();
    if (bytes_left_ != nullptr) {
      // A small value adds little to its step.
      const size_t bytes = is_valid_ ? value().size() : 0;
      MemoryOnly::TakeSteps(1, bytes > 512 ? bytes : 0);
    }
    if (walk_ == nullptr || !is_valid_) return;
    if (!walk_->upper_bound.empty() && UserKey() >= walk_->upper_bound) {
      is_valid_ = false;
    } else if (walk_->run.Step() && !UserKey().empty()) {
      walk_->run.Note(UserKey(), value().size());
    }
  }

  std::string_view UserKey() const { return WithoutTrailer(ToView(key())); }

  const std::unique_ptr<leveldb::Iterator> rows_;
  Walk* const walk_;
  const size_t* const bytes_left_ = MemoryOnly::bytes_left();
  bool is_valid_ = false;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_METERED_ITERATOR_H_
