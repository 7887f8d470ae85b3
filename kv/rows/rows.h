// The rows of a replica's engine: every key prefix of kv/, and the formats of the rows that have no
// file of their own (docs/formats.md, "Rows").
//
//   0x01 'a'                                  AppliedRow: written with every batch
//   0x01 'd' 'h' 'i' 'l' 'o'                  open transactions and the hold (txn_rows.h)
//   0x01 'p'                                  where the search for leftovers goes on
//   0x01 's'                                  ShardRow: what rarely changes
//   0x02 shard index position entry           SessionRow: what one entry did in one session
//   0x03 shard user-hash                      Watermark: the newest forgotten cluster-wide session
//   0x10 keyspace key                         DataRow
//   0x12 number slot ['k']                    a lease, and the list of its keys (leases.h)
//   0x13 revision                             a change to a watched key (history_rows.h)
//   0x14 due-time row-key                     the deadline index of keys
//   0x15 hash checksum field                  a field of a hash, or a page of a tree
//   0x16 number                               what remains of a dropped collection or subtree
//   0x17 hash                                 the owner row: the key of the hash's data row
//   0x18 from to                              a range whose changes are recorded (history_rows.h)
//   0x19 ['u' user]                           what the leases of all users, or of one, take
//   0x1a range-start number                   a change that a range has saved (kept_ranges.h)
//   0x1b due-time row-key                     the deadline index of leases
//
// Numbers in keys are big-endian, so that rows are in the order of the numbers, and the rows of a
// keyspace in the order of the users' keys: a range scan is one iterator.
#ifndef FLOTILLA_KV_ROWS_ROWS_H_
#define FLOTILLA_KV_ROWS_ROWS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/clock.h"
#include "base/ids.h"
#include "kv/applied_state.h"
#include "kv/command.h"
#include "kv/redis/store.h"
#include "kv/result.h"

namespace flotilla::kv {

// --- About the replica. AppliedState is both rows together. -------------------------------------

std::string AppliedRowKey();
std::string ShardRowKey();
std::string PassRowKey();
std::string EncodeAppliedRow(const AppliedState& state);
std::string EncodeShardRow(const AppliedState& state);
// Each sets its own fields. kDataLoss, kUnimplemented.
// The applied row says only whether there are transactions, which have rows of their own.
absl::Status DecodeAppliedRow(std::string_view row, AppliedState* state, bool* has_txns = nullptr);
absl::Status DecodeShardRow(std::string_view row, AppliedState* state);

// --- Data. --------------------------------------------------------------------------------------

std::string DataRowKey(uint32_t keyspace, std::string_view key);
// Above all keys of the keyspace and below all of the next one.
std::string DataRowsEnd(uint32_t keyspace);
// All data rows are in [AllDataRowsBegin, AllDataRowsEnd).
std::string AllDataRowsBegin();
std::string AllDataRowsEnd();
// The user's key: a view into `row_key`, which must be a data row's.
std::string_view UserKey(std::string_view row_key);
uint32_t KeyspaceOfRow(std::string_view row_key);
// Whether this is the key of a data row outside the system keyspace.
bool IsRowOfDatabase(std::string_view row_key);

struct DataRow {
  uint64_t version = 0;
  uint64_t created_version = 0;
  std::string_view value;  // into the decoded bytes
  Expiry expiry;
  ValueType type = ValueType::kString;  // a collection's value is from EncodeCollectionHead
  uint64_t lease = 0;  // LeaseId::number; 0: the key has none, like every collection

  bool is_collection() const { return type != ValueType::kString; }
  // Outside the Redis commands, a collection shows as an empty value.
  std::string_view plain_value() const { return is_collection() ? std::string_view() : value; }
};
std::string EncodeDataRow(const DataRow& row);
absl::StatusOr<DataRow> DecodeDataRow(std::string_view bytes);

// --- What keys own. -----------------------------------------------------------------------------

// A row of the deadline index says when to look at a key: at its deadline, or earlier.
struct DeadlineRowId {
  uint64_t due_ms = 0;
  std::string_view data_row_key;
  DeadlineIndex index = DeadlineIndex::kKeys;
};
std::string DeadlineRowKey(const DeadlineRowId& id);
std::string DeadlineRowsEnd(DeadlineIndex index = DeadlineIndex::kKeys);
DeadlineRowId DecodeDeadlineRowKey(std::string_view row_key);
// The row's value names the deadline for which it was written.
std::string EncodeDeadlineRow(const DeadlineRowId& id, uint64_t deadline_ms);
absl::StatusOr<uint64_t> DecodeDeadlineRow(const DeadlineRowId& id, std::string_view bytes);

// `root` is redis::Item::value, which is empty for a hash.
std::string EncodeCollectionHead(const redis::CollectionHead& head, std::string_view root = {});
absl::StatusOr<redis::CollectionHead> DecodeCollectionHead(std::string_view bytes,
                                                           std::string_view* root = nullptr);
// Returns 0 unless the row is that of a collection.
absl::StatusOr<uint64_t> HashIdOf(const DataRow& row);
// Returns 0 unless the encoded row is that of a collection.
uint64_t BytesOfFields(std::string_view data_row);

// Fields are ordered by the checksum of their names, so that a number can serve as a cursor.
struct FieldRowId {
  uint64_t hash = 0;
  uint64_t checksum = 0;
  std::string_view field;
};
std::string FieldRowKey(const FieldRowId& id);
// The keys of all fields of the hash begin with this.
std::string FieldRowsPrefix(uint64_t hash);
FieldRowId DecodeFieldRowKey(std::string_view row_key);
// Takes the checksum from the name.
std::string FieldRowKey(uint64_t collection, std::string_view name);
// A field's row holds its order as a varint, and then its value. Trees leave the order 0.
std::string EncodeFieldRow(std::string_view value, uint64_t order = 0);
redis::Field DecodeFieldRow(std::string_view row);

// The reaper's queue. For a whole collection, the row holds the key of its next field.
std::string DroppedRowKey(uint64_t number);
struct DroppedPagesRow {
  uint64_t collection = 0;
  redis::DroppedPages dropped;
};
std::string EncodeDroppedPages(const DroppedPagesRow& row);
// Returns nullopt for any other row of the queue.
std::optional<DroppedPagesRow> DecodeDroppedPages(std::string_view bytes);

// All owner rows are in [OwnerRowKey(0), OwnerRowsEnd).
std::string OwnerRowKey(uint64_t hash);
std::string OwnerRowsEnd();
uint64_t DecodeOwnerRowKey(std::string_view row_key);

// --- Sessions. ----------------------------------------------------------------------------------

// All session rows are in [SessionRowsBegin, SessionRowsEnd).
std::string SessionRowsBegin();
std::string SessionRowsEnd();
std::string SessionRowKey(const SessionToken& token, LogIndex entry);

struct SessionRowId {
  SessionToken token;
  LogIndex entry;
};
absl::StatusOr<SessionRowId> DecodeSessionRowKey(std::string_view row_key);

// What one entry did in one session: at least it used it. The row of the newest entry tells how the
// session stands; an older one is there as long as it holds an unacknowledged answer.
struct SessionRow {
  uint32_t position = 0;  // of the session's first command in the entry: the order of use
  Duration time{0};       // session time of the entry
  uint64_t acknowledged_below = 0;
  std::string_view answers;                // AppendAnswer, one after the other
  std::optional<std::string_view> user{};  // who has opened the session; none without a login
};
std::string EncodeSessionRow(const SessionRow& row);
// `answers` is a view into the decoded bytes.
absl::StatusOr<SessionRow> DecodeSessionRow(std::string_view bytes);

// The cluster-wide sessions that a watermark covers: those that one shard has issued.
struct WatermarkId {
  ShardId issuer;
  uint8_t user_hash = 0;  // 0: to any user

  friend auto operator<=>(const WatermarkId&, const WatermarkId&) = default;
};
struct Watermark {
  WatermarkId id;
  LogIndex index;  // of the newest among them that this shard has forgotten
};
std::string WatermarkRowKey(const WatermarkId& id);
std::string WatermarkRowsEnd();
std::string EncodeWatermarkRow(LogIndex index);
absl::StatusOr<Watermark> DecodeWatermarkRow(std::string_view row_key, std::string_view bytes);

struct StoredAnswer {
  uint64_t sequence = 0;
  size_t offset = 0;  // where it begins in the answers
};
void AppendAnswer(std::string& answers, uint64_t sequence, const CommandResult& result);
absl::StatusOr<std::vector<StoredAnswer>> ListAnswers(std::string_view answers);
// kDataLoss unless an answer to `sequence` begins at the offset.
absl::StatusOr<CommandResult> DecodeAnswer(std::string_view answers, const StoredAnswer& answer);
// Returns the same answers as a cluster below version 5 stores them.
absl::StatusOr<std::string> WithoutFingerprints(std::string_view answers);

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_ROWS_ROWS_H_
