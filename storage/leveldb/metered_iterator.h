// Wraps one of LevelDB's internal iterators, which also stop at deleted and replaced rows. It obeys
// MemoryOnly, and counts the steps.
#ifndef FLOTILLA_STORAGE_LEVELDB_METERED_ITERATOR_H_
#define FLOTILLA_STORAGE_LEVELDB_METERED_ITERATOR_H_

#include <memory>

#include "leveldb/iterator.h"
#include "storage/leveldb/leveldb_layouts.h"
#include "storage/leveldb/memory_only.h"
#include "storage/leveldb/skipped_rows.h"

namespace flotilla::storage {

class MeteredIterator final : public leveldb::Iterator {
 public:
  // The merging iterator that LevelDB makes next on this thread counts its steps here.
  static inline thread_local SkippedRows::Run* next_run = nullptr;

  // Takes `rows`, and returns the iterator to use in its place. `run` may be null.
  static leveldb::Iterator* Wrap(leveldb::Iterator* rows, SkippedRows::Run* run) {
    return run != nullptr || MemoryOnly::active() ? new MeteredIterator(rows, run) : rows;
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
  MeteredIterator(leveldb::Iterator* rows, SkippedRows::Run* run) : rows_(rows), run_(run) {}

  bool IsRefused() const { return bytes_left_ != nullptr && *bytes_left_ == 0; }

  template <typename Step, typename... Arguments>
  void Move(Step step, const Arguments&... arguments) {
    if (IsRefused()) return;
    (*rows_.*step)(arguments...);
    is_valid_ = rows_->Valid();
    if (bytes_left_ != nullptr) {
      // A small value adds little to its step.
      const size_t bytes = is_valid_ ? value().size() : 0;
      MemoryOnly::TakeSteps(1, bytes > 512 ? bytes : 0);
    }
    if (run_ != nullptr && is_valid_ && run_->Step() && key().size() > kKeyTrailerBytes) {
      run_->Note({key().data(), key().size() - kKeyTrailerBytes}, value().size());
    }
  }

  const std::unique_ptr<leveldb::Iterator> rows_;
  SkippedRows::Run* const run_;
  const size_t* const bytes_left_ = MemoryOnly::bytes_left();
  bool is_valid_ = false;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_METERED_ITERATOR_H_
