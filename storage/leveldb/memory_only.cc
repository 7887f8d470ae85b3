#include "storage/leveldb/memory_only.h"

#include <algorithm>
#include <memory>

namespace flotilla::storage {
namespace {

leveldb::Status NotInMemory() { return leveldb::Status::IOError("not in memory"); }

class BoundedIterator final : public leveldb::Iterator {
 public:
  BoundedIterator(leveldb::Iterator* rows, size_t& bytes_left)
      : rows_(rows), bytes_left_(bytes_left) {}

  bool Valid() const override { return bytes_left_ > 0 && rows_->Valid(); }
  leveldb::Slice key() const override { return rows_->key(); }
  leveldb::Slice value() const override { return rows_->value(); }
  leveldb::Status status() const override {
    return bytes_left_ > 0 ? rows_->status() : NotInMemory();
  }

  void SeekToFirst() override { Move(&Iterator::SeekToFirst); }
  void SeekToLast() override { Move(&Iterator::SeekToLast); }
  void Seek(const leveldb::Slice& key) override { Move(&Iterator::Seek, key); }
  void Next() override { Move(&Iterator::Next); }
  void Prev() override { Move(&Iterator::Prev); }

 private:
  // A step takes about as long as copying so many bytes.
  static constexpr size_t kStepBytes = 128;

  template <typename Step, typename... Arguments>
  void Move(Step step, const Arguments&... arguments) {
    if (bytes_left_ == 0) return;
    (*rows_.*step)(arguments...);
    const size_t bytes = kStepBytes + (rows_->Valid() ? rows_->value().size() : 0);
    bytes_left_ -= std::min(bytes_left_, bytes);
  }

  const std::unique_ptr<leveldb::Iterator> rows_;
  size_t& bytes_left_;
};

}  // namespace

leveldb::Status MemoryOnly::Refuse() {
  on_this_thread->scan_bytes_ = 0;
  return NotInMemory();
}

leveldb::Iterator* MemoryOnly::Bound(leveldb::Iterator* rows) {
  return active() ? new BoundedIterator(rows, on_this_thread->scan_bytes_) : rows;
}

}  // namespace flotilla::storage
