// The one layer through which commands change keys, whichever API they came by. It decodes
// rows, hides expired ones, gives out versions, records the changes to watched keys, and maintains
// the rows that a key owns: its row in the deadline index, and the fields and the owner row of a
// hash.
//
// From cluster version 3 on, a write may leave such rows behind, which saves a put from reading
// (decision 34). Two rules hold: a key with a deadline has an index row for that deadline, and a
// hash has an owner row until it is dropped.
#ifndef FLOTILLA_KV_ROWS_KEY_ROWS_H_
#define FLOTILLA_KV_ROWS_KEY_ROWS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kv/cluster_version.h"
#include "kv/history.h"
#include "kv/row.h"
#include "kv/rows/command_scope.h"
#include "kv/rows/rows.h"

namespace flotilla::kv {

// Returns nullopt if the row has expired by the shard's clock. The row is a view into `bytes`.
absl::StatusOr<std::optional<DataRow>> DecodeLiveRow(std::string_view bytes, uint64_t clock_ms);
// Returns the row as a client sees it.
Row ToRow(std::string_view key, const DataRow& row);

// Lives for one command, within the life of its scope. An error means a damaged engine.
class KeyRows {
 public:
  explicit KeyRows(const CommandScope& scope) : scope_(scope) {}

  // Returns nullopt for an absent or expired key. The row's value is valid until the next Find.
  absl::StatusOr<std::optional<DataRow>> Find(std::string_view key);
  // The size of what the last Find has read, even if it had expired.
  size_t bytes_found() const { return found_.size(); }

  // Each of these takes the next revision and returns it. Write makes it the row's version, and
  // also its created_version if that is 0. It reads only to write a hash, while
  // ExpiryState::owning_keys is above 0, or if the key is watched and may have expired.
  absl::StatusOr<uint64_t> Write(std::string_view key, DataRow row);
  // The fields of `kept_hash` stay, because another key takes them over.
  absl::StatusOr<uint64_t> Delete(std::string_view key, uint64_t kept_hash = 0,
                                  Change::Type how = Change::Type::kDelete);
  // These record the intent of a transaction for watches. It has had its version since the prepare,
  // so it takes a revision only as its place in the history. A key that `was_live` then has not
  // expired, because nobody could see its deadline pass under the lock.
  absl::Status RecordPreparedWrite(std::string_view key, const DataRow& row, bool was_live);
  // A deletion without a `version` gets that revision as its version.
  absl::Status RecordPreparedDelete(std::string_view key, std::optional<uint64_t> version,
                                    bool was_live);
  // These apply an intent that has been recorded.
  absl::Status WritePrepared(std::string_view key, const DataRow& row);
  absl::Status DeletePrepared(std::string_view key);
  // Keeps the fields of the key's hash from being dropped by the intent that must follow.
  absl::Status DetachHash(std::string_view key);
  uint64_t NewHashId() { return ++scope_.revision; }

  // These take no revision. Restore writes a row of a backup with the versions that it has.
  absl::Status Restore(std::string_view key, const DataRow& row);
  // Removes a row that belongs to another shard, in any keyspace.
  absl::Status Discard(std::string row_key) { return Remove(std::move(row_key), 0); }

  // Removes an expired row that the caller has read, and takes a revision if its key is watched.
  // The caller deletes its index row.
  absl::Status DiscardExpired(std::string row_key, const DataRow& row);
  // Queues the fields of a hash for deletion.
  void DropHash(uint64_t hash);
  void QueueForReaper(std::string row) {
    rows_.Put(DroppedRowKey(expiry_.dropped_end++), std::move(row));
  }
  void RecordOwner(uint64_t hash, std::string row_key);

 private:
  bool MayLeaveRows() const { return scope_.cluster_version >= kVersionWithBlindPuts; }
  bool IsWatched(std::string_view key) const;
  enum class Presence : uint8_t { kAbsent, kLive, kExpired };
  // Unlike Find, it leaves the value of the last row valid.
  absl::StatusOr<Presence> PresenceOf(std::string_view key);
  // The reaper will never see the row that a write replaces.
  absl::Status RecordExpiryBeforeWrite(std::string_view key);
  // Takes the next revision.
  void RecordRemoval(std::string_view key, Change::Type how);
  // Every change of a data row ends in Store or Remove.
  absl::Status Store(std::string row_key, const DataRow& row);
  absl::Status Remove(std::string row_key, uint64_t kept_hash);
  // Gives up what the present row owns. Returns the id of its hash, or 0.
  absl::StatusOr<uint64_t> Release(const std::string& row_key, uint64_t kept_hash);
  absl::StatusOr<uint64_t> Release(const std::string& row_key, const DataRow& old,
                                   uint64_t kept_hash);

  const CommandScope& scope_;
  PendingRows& rows_ = scope_.rows;
  ExpiryState& expiry_ = scope_.expiry;
  EntryBudget& budget_ = scope_.budget;
  std::string found_;
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_ROWS_KEY_ROWS_H_
