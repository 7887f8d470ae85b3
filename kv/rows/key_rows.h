// Writes and deletes data rows together with the rows that they own: their place in the index of
// deadlines, and the fields of a hash. Every change of a data row goes through here.
#ifndef FLOTILLA_KV_ROWS_KEY_ROWS_H_
#define FLOTILLA_KV_ROWS_KEY_ROWS_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "kv/expiry.h"
#include "kv/rows/entry_budget.h"
#include "kv/rows/pending_rows.h"
#include "kv/rows/rows.h"

namespace flotilla::kv {

// An error means a damaged engine.
class KeyRows {
 public:
  KeyRows(PendingRows& rows, ExpiryState& expiry, EntryBudget& budget)
      : rows_(rows), expiry_(expiry), budget_(budget) {}

  absl::Status Put(std::string row_key, const DataRow& row);
  // The fields of `kept_hash` stay, because another key takes them over.
  absl::Status Delete(std::string row_key, uint64_t kept_hash = 0);
  // Deletes up to `rows` expired keys, and as many fields of dropped hashes. No reader can tell.
  absl::Status Reap(const storage::StateReader& engine, uint32_t rows);

 private:
  // Gives up what the present row owns.
  absl::Status Release(const std::string& row_key, uint64_t kept_hash);
  absl::Status ReapKeys(const storage::StateReader& engine, uint32_t rows);
  absl::Status ReapFields(const storage::StateReader& engine, uint32_t& rows_left);

  PendingRows& rows_;
  ExpiryState& expiry_;
  EntryBudget& budget_;
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_ROWS_KEY_ROWS_H_
