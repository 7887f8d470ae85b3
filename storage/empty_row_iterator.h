// An iterator without rows. With an error, it stands for rows that cannot be read.
#ifndef FLOTILLA_STORAGE_EMPTY_ROW_ITERATOR_H_
#define FLOTILLA_STORAGE_EMPTY_ROW_ITERATOR_H_

#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "storage/engine.h"

namespace flotilla::storage {

class EmptyRowIterator : public RowIterator {
 public:
  explicit EmptyRowIterator(absl::Status status) : status_(std::move(status)) {}

  void Seek(std::string_view) override {}
  void SeekForPrev(std::string_view) override {}
  void Next() override {}
  void Prev() override {}
  bool Valid() const override { return false; }
  std::string_view key() const override { return {}; }
  std::string_view value() const override { return {}; }
  absl::Status status() const override { return status_; }

 private:
  const absl::Status status_;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_EMPTY_ROW_ITERATOR_H_
