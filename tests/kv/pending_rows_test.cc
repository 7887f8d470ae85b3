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

TEST(PendingRows, ListsTheSameChangesHoweverOftenItIsAsked) {
  const UnreadableState state;
  const EngineRows below(state);
  storage::WriteBatch batch;
  PendingRows rows(below, batch);
  for (size_t count = 1; count <= 100; ++count) {
    for (const char* prefix : {"a", "b", "c", "b"}) rows.Put(prefix + std::to_string(count), "");
    rows.Put("b", std::to_string(count));
    Changes changes;
    rows.ListChanges("b", "c1", changes);
    ASSERT_EQ(changes.size(), count + 1);
    for (const auto* change : changes)
      EXPECT_EQ(change->value, change->key == "b" ? std::to_string(count) : "");
  }
}

}  // namespace
}  // namespace flotilla::kv
