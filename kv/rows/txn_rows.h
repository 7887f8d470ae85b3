// The rows of open transactions and of the hold (kv/txn_state.h; docs/formats.md, "Rows").
//
//   0x01 'd' number   a TxnRecord
//   0x01 'h'          the Hold
//   0x01 'i' number   the intents of a TxnPart
//   0x01 'l' number   a TxnPart
//   0x01 'o'          lists the numbers of those that exist
//
// These rows live for milliseconds, and so leave many tombstones. They are found through the list
// and never by an iterator, and they lie where no scan of other rows passes.
#ifndef FLOTILLA_KV_ROWS_TXN_ROWS_H_
#define FLOTILLA_KV_ROWS_TXN_ROWS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/rows/pending_rows.h"
#include "kv/txn_state.h"
#include "storage/engine.h"

namespace flotilla::kv {

// What a commit does to the row of one field.
struct FieldIntent {
  std::string row_key;               // empty: `row` is a DroppedPagesRow, which the commit queues
  std::optional<std::string> row{};  // nullopt: the field is deleted

  static void Fields(auto& self, auto& codec) {
    codec(self.row_key);
    codec.Flags(self.row);
    if (self.row.has_value()) codec(*self.row);
  }
};

// What a commit does to one key.
struct Intent {
  std::string key;
  std::optional<std::string> row{};  // an encoded DataRow; nullopt: the key is deleted
  // Set if that row is a collection.
  std::optional<std::vector<FieldIntent>> fields{};
  // The key has a hash now, which a rename gives to another key of its slot.
  bool hands_over_hash = false;
  // The version that the transaction's answer gives for a deletion.
  std::optional<uint64_t> deleted_version{};

  static void Fields(auto& self, auto& codec) {
    codec(self.key);
    codec.Flags(self.row, self.fields, self.hands_over_hash, self.deleted_version);
    if (self.row.has_value()) codec(*self.row);
    if (self.fields.has_value()) codec(*self.fields);
    if (self.deleted_version.has_value()) codec(*self.deleted_version);
  }
};

// Call this only if the applied row says that there are transactions.
absl::StatusOr<TxnState> LoadTxns(const storage::StateReader& state);

// Changes the state and its rows together. The state machine owns it.
//
// New parts and records are written at the end of the batch. On a follower, whose batches are long,
// most have gone again by then.
class TxnRows {
 public:
  explicit TxnRows(TxnState& state) : state_(state) {}

  void AddPart(TxnPart part, std::vector<Intent> intents);
  // Returns them in the order in which they are applied. They include the other half's after a
  // split.
  absl::StatusOr<std::vector<Intent>> IntentsOf(const TxnPart& part, const RowSource& rows) const;
  // Replaces the part that has the same number.
  void ReplacePart(TxnPart part, PendingRows& rows);
  void RemovePart(const TxnPart& part, PendingRows& rows);
  // Adds the record, or replaces the one with its id.
  void PutRecord(TxnRecord record, PendingRows& rows);
  void RemoveRecord(const TxnId& id, PendingRows& rows);
  void PutHold(Hold hold, PendingRows& rows);
  void RemoveHold(PendingRows& rows);
  void EndBatch(PendingRows& rows);

 private:
  bool IsWritten(auto record) const {
    return std::cmp_greater(state_.records.end() - record, unwritten_records_);
  }

  TxnState& state_;
  // The last parts and records of the state have no rows yet. These are the parts' intents, by
  // number, and the count of the records.
  std::map<uint64_t, std::vector<Intent>> unwritten_parts_;
  size_t unwritten_records_ = 0;
  bool list_has_changed_ = false;
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_ROWS_TXN_ROWS_H_
