// A shard's rows at one log index, made of ranges of other states and of the entries that were
// replayed on top. Only the rows that those entries wrote are in memory. One thread.
#ifndef FLOTILLA_NODE_RECOVERY_ASSEMBLED_ROWS_H_
#define FLOTILLA_NODE_RECOVERY_ASSEMBLED_ROWS_H_

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "node/recovery/joined_log.h"
#include "storage/partial_state.h"

namespace flotilla::node {

// Reads see the known rows. Iterators move only forward.
class AssembledRows final : public storage::StateReader {
 public:
  // No row is known at first.
  explicit AssembledRows(LogIndex index) : index_(index) {}

  LogIndex index() const { return index_; }
  // Where there may be further rows.
  const storage::KeyRanges& unknown() const { return unknown_; }

  // Takes what `source` knows of `ranges`, in which it must equal the shard at index().
  absl::Status Fill(const storage::PartialState& source, storage::KeyRanges ranges);
  void Write(const storage::WriteBatch& batch);
  // Applies the entries up to `last`. It stops before an entry that cannot be read, or that reads
  // an unknown row, because then neither its effect nor that of any later entry is certain.
  absl::Status Replay(const JoinedLog& log, ShardId shard, LogIndex last);

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override;
  std::unique_ptr<storage::RowIterator> NewIterator() const override;

 private:
  struct Piece {
    std::shared_ptr<const storage::StateReader> rows;
    storage::KeyRanges ranges;
  };
  class Iterator;

  LogIndex index_;
  storage::KeyRanges unknown_ = storage::KeyRanges::All();
  // They hide the pieces. nullopt: the row is deleted.
  std::map<std::string, std::optional<std::string>, std::less<>> written_;
  // Pieces that have the same row agree on it.
  std::vector<Piece> pieces_;
};

// All rows whose keys begin with the same byte as this one (kv/rows/rows.h).
storage::KeyRanges RowsOfKind(std::string_view row_key);
bool Overlap(const storage::KeyRanges& few, const storage::KeyRanges& many);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_RECOVERY_ASSEMBLED_ROWS_H_
