#include "kv/rows/pending_rows.h"

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "storage/engine.h"
#include "storage/leveldb/leveldb_reader.h"
#include <gtest/gtest.h>

namespace flotilla::kv {
namespace {

class UnreadableState final : public storage::StateReader {
 public:
  absl::StatusOr<std::optional<std::string>> Get(std::string_view) const override { return error_; }
  std::unique_ptr<storage::RowIterator> NewIterator() const override {
    return storage::NewFailedRowIterator(error_);
  }

 private:
  const absl::Status error_ = absl::DataLossError("a table is gone");
};

TEST(PendingRows, AWalkThatEndsAtAnUnwrittenRowStillReportsUnreadableOnes) {
  const UnreadableState state;
  const EngineRows below(state);
  storage::WriteBatch batch;
  PendingRows rows(below, batch);
  rows.Put("m", "unwritten");
  const auto stop = [](std::string_view, std::string_view) { return false; };
  EXPECT_EQ(rows.Walk(state, "a", "z", stop).code(), absl::StatusCode::kDataLoss);
}

}  // namespace
}  // namespace flotilla::kv
