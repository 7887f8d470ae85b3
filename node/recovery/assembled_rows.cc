#include "node/recovery/assembled_rows.h"

#include <algorithm>
#include <utility>

#include "base/status_macros.h"
#include "kv/rows/history_rows.h"
#include "kv/rows/rows.h"
#include "kv/state_machine.h"

namespace flotilla::node {

namespace {

constexpr std::string_view kAfterAllRows = "\xff";

absl::Status UnknownRow() { return absl::DataLossError("no replica has this row"); }

// Fails where the rows are unknown, so that the state machine cannot take them for absent.
class StrictRows final : public storage::StateReader {
 public:
  explicit StrictRows(const AssembledRows& rows) : rows_(rows) {}

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    FLOTILLA_ASSIGN_OR_RETURN(std::optional<std::string> row, rows_.Get(key));
    if (!row.has_value() && rows_.unknown().Contains(key)) return UnknownRow();
    return row;
  }
  std::unique_ptr<storage::RowIterator> NewIterator() const override {
    return std::make_unique<Iterator>(rows_);
  }

 private:
  class Iterator final : public storage::ForwardIterator {
   public:
    explicit Iterator(const AssembledRows& rows)
        : unknown_(rows.unknown()), rows_(rows.NewIterator()) {}

    void Seek(std::string_view key) override { SeekWithin(key, kAfterAllRows); }
    void SeekWithin(std::string_view from, std::string_view to) override {
      end_ = to;
      rows_->SeekWithin(from, to);
      CheckPassed(from);
    }
    void Next() override {
      const std::string from = storage::KeyAfter(key());
      rows_->Next();
      CheckPassed(from);
    }
    bool Valid() const override { return !has_passed_unknown_ && rows_->Valid(); }
    std::string_view key() const override { return rows_->key(); }
    std::string_view value() const override { return rows_->value(); }
    absl::Status status() const override {
      return has_passed_unknown_ && rows_->status().ok() ? UnknownRow() : rows_->status();
    }

   private:
    void CheckPassed(std::string_view from) {
      has_passed_unknown_ = unknown_.Overlaps(from, rows_->Valid() ? key() : end_);
    }

    const storage::KeyRanges& unknown_;
    const std::unique_ptr<storage::RowIterator> rows_;
    std::string end_;
    bool has_passed_unknown_ = false;
  };

  const AssembledRows& rows_;
};

// The state machine's own search for its sessions and ranges goes on to the next row of any kind.
absl::StatusOr<std::unique_ptr<kv::StateMachine>> LoadMachine(const AssembledRows& rows,
                                                              ShardId shard) {
  FLOTILLA_ASSIGN_OR_RETURN(const kv::AppliedState state, kv::LoadApplied(StrictRows(rows), shard));
  if (rows.unknown().Overlaps(kv::SessionRowsBegin(), kv::WatermarkRowsEnd()) ||
      (state.history.ranges > 0 && Overlap(RowsOfKind(kv::RangeRowKey({})), rows.unknown()))) {
    return UnknownRow();
  }
  return kv::StateMachine::Load(rows, shard);
}

}  // namespace

class AssembledRows::Iterator final : public storage::ForwardIterator {
 public:
  explicit Iterator(const AssembledRows& rows) : rows_(rows) {
    for (const Piece& piece : rows.pieces_) cursors_.push_back({&piece, piece.rows->NewIterator()});
  }

  void Seek(std::string_view key) override { SeekWithin(key, kAfterAllRows); }
  void SeekWithin(std::string_view from, std::string_view to) override {
    end_ = to;
    written_ = rows_.written_.lower_bound(from);
    for (Cursor& cursor : cursors_) SeekInPiece(cursor, from);
    FindRow();
  }
  void Next() override {
    PassKey();
    FindRow();
  }
  bool Valid() const override { return status_.ok() && key_ < end_; }
  std::string_view key() const override { return key_; }
  std::string_view value() const override { return value_; }
  absl::Status status() const override { return status_; }

 private:
  struct Cursor {
    const Piece* piece;
    std::unique_ptr<storage::RowIterator> rows;
    std::string range_end{};  // empty after the last row
  };

  void SeekInPiece(Cursor& cursor, std::string_view from) {
    const storage::KeyRanges& ranges = cursor.piece->ranges;
    for (auto range = ranges.From(from); range != ranges.end() && range->first < end_; ++range) {
      cursor.range_end = std::min(range->second, end_);
      cursor.rows->SeekWithin(std::max<std::string_view>(from, range->first), cursor.range_end);
      if (IsInRange(cursor)) return;
    }
    cursor.range_end.clear();
  }

  bool IsInRange(const Cursor& cursor) {
    status_.Update(cursor.rows->status());
    return cursor.rows->Valid() && cursor.rows->key() < cursor.range_end;
  }

  void FindRow() {
    for (;; PassKey()) {
      key_ = end_;
      for (const Cursor& cursor : cursors_) {
        if (cursor.range_end.empty() || cursor.rows->key() >= key_) continue;
        key_ = cursor.rows->key();
        value_ = cursor.rows->value();
      }
      if (written_ == rows_.written_.end() || written_->first > key_) return;
      key_ = written_->first;
      if (written_->second.has_value()) value_ = *written_->second;
      if (written_->second.has_value() || !Valid()) return;
    }
  }

  void PassKey() {
    if (written_ != rows_.written_.end() && written_->first == key_) ++written_;
    for (Cursor& cursor : cursors_) {
      if (cursor.range_end.empty() || cursor.rows->key() != key_) continue;
      cursor.rows->Next();
      if (IsInRange(cursor)) continue;
      const std::string from = std::exchange(cursor.range_end, "");
      if (from < end_) SeekInPiece(cursor, from);
    }
  }

  const AssembledRows& rows_;
  std::vector<Cursor> cursors_;
  decltype(AssembledRows::written_)::const_iterator written_;
  std::string end_;
  std::string key_;
  std::string_view value_;
  absl::Status status_;
};

absl::Status AssembledRows::Fill(const storage::PartialState& source, storage::KeyRanges ranges) {
  storage::KeyRanges complete = ranges;
  complete.Remove(source.unknown);
  for (const auto& [from, to] : ranges) {
    if (to != storage::KeyAfter(from)) continue;
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> row, source.rows->Get(from));
    if (row.has_value()) complete.Add(from, to);
  }
  unknown_.Remove(complete);
  if (!ranges.empty()) pieces_.push_back({source.rows, std::move(ranges)});
  return absl::OkStatus();
}

void AssembledRows::Write(const storage::WriteBatch& batch) {
  for (const auto& [key, value] : batch.operations()) {
    written_[key] = value;
    unknown_.Remove(key, storage::KeyAfter(key));
  }
}

absl::Status AssembledRows::Replay(const JoinedLog& log, ShardId shard, LogIndex last) {
  const absl::StatusOr<std::unique_ptr<kv::StateMachine>> machine = LoadMachine(*this, shard);
  const auto apply = [&](std::span<const raft::Entry> entries) {
    for (const raft::Entry& entry : entries) {
      storage::WriteBatch batch;
      std::vector<kv::EntryResult> results;
      FLOTILLA_RETURN_IF_ERROR((*machine)->Apply(StrictRows(*this), {&entry, 1}, &batch, &results));
      Write(batch);
      index_ = entry.index;
    }
    return absl::OkStatus();
  };
  const absl::Status ended = machine.ok() ? log.Read(index_.next(), last, apply) : machine.status();
  return absl::IsDataLoss(ended) ? absl::OkStatus() : ended;
}

absl::StatusOr<std::optional<std::string>> AssembledRows::Get(std::string_view key) const {
  if (const auto row = written_.find(key); row != written_.end()) return row->second;
  for (const Piece& piece : pieces_) {
    if (!piece.ranges.Contains(key)) continue;
    FLOTILLA_ASSIGN_OR_RETURN(std::optional<std::string> row, piece.rows->Get(key));
    if (row.has_value()) return row;
  }
  return std::nullopt;
}

std::unique_ptr<storage::RowIterator> AssembledRows::NewIterator() const {
  return std::make_unique<Iterator>(*this);
}

storage::KeyRanges RowsOfKind(std::string_view row_key) {
  return {std::string(1, row_key.front()), std::string(1, static_cast<char>(row_key.front() + 1))};
}

bool Overlap(const storage::KeyRanges& few, const storage::KeyRanges& many) {
  return std::ranges::any_of(
      few, [&many](const auto& range) { return many.Overlaps(range.first, range.second); });
}

}  // namespace flotilla::node
