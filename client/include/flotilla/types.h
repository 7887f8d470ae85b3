// The arguments and results of KvClient calls. Option structs may gain defaulted fields, so name
// the fields that you set.
#ifndef FLOTILLA_CLIENT_INCLUDE_FLOTILLA_TYPES_H_
#define FLOTILLA_CLIENT_INCLUDE_FLOTILLA_TYPES_H_

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "flotilla/await_check.h"
#include "flotilla/export.h"

namespace flotilla {
inline namespace client_v1 {

// What a key holds. All but a string are collections, which Redis commands read (flotilla/redis.h).
// Later releases may add types.
enum class ValueType : uint8_t { kString, kHash, kList, kSet, kSortedSet, kStream };

// A row. Versions start at 1 and grow with every write of the key. A key's version never repeats,
// even after a delete.
struct Entry {
  std::string key;
  std::string value;
  uint64_t version = 0;
  // The version of the write that created the row. Every put resets it; compare-and-swap, increment
  // and append keep it.
  uint64_t created_version = 0;
  // When the key expires, in milliseconds since 1970, by the wall clock of the leader that set the
  // expiry. 0: the key never expires.
  uint64_t expire_time_ms = 0;
  // The key holds a collection of any type, and `value` is empty.
  bool is_hash = false;
  // The key is attached to a lease, and is deleted when that ends.
  bool is_leased = false;
  ValueType value_type = ValueType::kString;
};

// A century: the longest time to live below cluster version 3. From that version on, any will do.
inline constexpr std::chrono::milliseconds kLongestTtl = std::chrono::hours(24 * 36'525);

enum class ReadLevel : uint8_t {
  kLinearizable = 1,
  // Reads the replica's local state. The result says how stale that may be.
  kStale = 2,
};

struct ReadOptions {
  ReadLevel level = ReadLevel::kLinearizable;
  std::chrono::milliseconds timeout{0};  // includes retries; 0: the client's default
  std::string traceparent{};             // W3C trace context (docs/tracing.md)
  // BatchGet reads the keys of all slots at one moment. Such a read cannot be stale.
  bool snapshot = false;
  internal::AwaitCheck await_check{};
};
struct WriteOptions {
  std::chrono::milliseconds timeout{0};  // includes retries; 0: the client's default
  std::string traceparent{};
  // The key expires this long after a Put or CompareAndSwap. 0: the key never expires, even if it
  // had a ttl before. Other calls refuse a ttl with INVALID_ARGUMENT.
  std::chrono::milliseconds ttl{0};
  internal::AwaitCheck await_check{};
};

// Keys in byte order from `from` up to, but not including, `to`. Empty: no bound on that side.
struct KeyRange {
  std::string from{};
  std::string to{};

  static KeyRange All() { return {}; }
  // All keys that begin with `prefix`.
  FLOTILLA_EXPORT static KeyRange Prefix(std::string_view prefix);
};

struct ScanOptions {
  ReadLevel level = ReadLevel::kLinearizable;
  std::chrono::milliseconds timeout{0};  // per page
  bool reverse = false;                  // from the highest key down
  bool keys_only = false;                // entries without values
  uint64_t limit = 0;                    // total entries; 0: unlimited
  uint32_t page_size = 0;                // entries in one page; 0: as many as the server allows
  // Resumes an earlier scan of the same range and direction.
  std::string page_token{};
  std::string traceparent{};
  // All pages show one moment, at the price of a short pause for the range's writers. The snapshot
  // lasts until it is unused for a minute (reason::kSnapshotLost). Such a scan cannot be stale.
  bool snapshot = false;
  // The snapshot outlasts its last page, until the ScanRange is destroyed or, with ScanPageAsync,
  // until you close it.
  bool keep_snapshot = false;
  internal::AwaitCheck await_check{};
};

struct DeleteRangeOptions {
  std::chrono::milliseconds timeout{0};  // per page
  // The approximate number of keys per page, at least one per shard. 0: the server's maximum.
  uint32_t page_size = 0;
  std::string page_token{};  // resumes after an earlier page
  std::string traceparent{};
  internal::AwaitCheck await_check{};
};

struct UpdateOptions {
  std::chrono::milliseconds timeout{0};  // of each read and write; 0: the client's default
  std::string traceparent{};
  // The key expires this long after the update. 0: the key keeps the TTL that it has. It keeps its
  // lease in either case.
  std::chrono::milliseconds ttl{0};
  // The update fails with ABORTED (reason::kConflict) after losing this many races.
  uint32_t max_attempts = 1000;
};

// How a property of a key, on the left, must compare with an operand, on the right.
enum class Relation : uint8_t {
  kLess = 1,
  kEqual = 2,
  kLessOrEqual = 3,
  kGreater = 4,
  kNotEqual = 5,
  kGreaterOrEqual = 6,
};

// A test of the row of `key`, evaluated when the write is applied.
struct Condition {
  enum class Kind : uint8_t {
    kAbsent = 1,
    kExists = 2,
    kVersion = 3,
    kValue = 4,
    kCompareVersion = 5,
    kCompareValue = 6,
    kCompareNumber = 7,
    kCreatedVersion = 8,
    kRangeCount = 9,
  };
  Kind kind = Kind::kAbsent;
  std::string key{};
  uint64_t version = 0;                  // kVersion, kCompareVersion, kCreatedVersion
  std::string value{};                   // kValue, kCompareValue
  int64_t number = 0;                    // kCompareNumber
  Relation relation = Relation::kEqual;  // kCompareVersion, kCompareValue, kCompareNumber
  std::string end_key{};                 // kRangeCount, whose range begins at `key`
  uint64_t count = 0;                    // kRangeCount

  static Condition Absent(std::string key) { return {Kind::kAbsent, std::move(key), 0, {}}; }
  static Condition Exists(std::string key) { return {Kind::kExists, std::move(key), 0, {}}; }
  static Condition VersionIs(std::string key, uint64_t version) {
    return {Kind::kVersion, std::move(key), version, {}};
  }
  static Condition ValueIs(std::string key, std::string value) {
    return {Kind::kValue, std::move(key), 0, std::move(value)};
  }
  // The key exists and has this created_version, such as a lock's fencing token.
  static Condition CreatedVersionIs(std::string key, uint64_t created_version) {
    return {Kind::kCreatedVersion, std::move(key), created_version, {}};
  }
  // An absent key has version 0.
  static Condition Version(std::string key, Relation relation, uint64_t version) {
    return {Kind::kCompareVersion, std::move(key), version, {}, 0, relation};
  }
  // Compares in byte order. An absent key or a collection fails every comparison.
  static Condition Value(std::string key, Relation relation, std::string value) {
    return {Kind::kCompareValue, std::move(key), 0, std::move(value), 0, relation};
  }
  // Reads the value as Increment does, so an absent key counts as 0. A value that is not a number
  // fails every comparison.
  static Condition Number(std::string key, Relation relation, int64_t number) {
    return {Kind::kCompareNumber, std::move(key), 0, {}, number, relation};
  }
  // The range has exactly this many keys, in all shards together. Only a transaction takes it.
  static Condition RangeCount(KeyRange range, uint64_t count) {
    return {Kind::kRangeCount, std::move(range.from), 0,    {}, 0,
            Relation::kEqual,  std::move(range.to),   count};
  }
};

// One operation of a batch or transaction.
struct Mutation {
  enum class Kind : uint8_t {
    kPut = 1,
    kDelete = 2,
    kIncrement = 3,
    kAppend = 4,
    kGet = 5,
    kExpire = 6,
    kSetValue = 7,
  };
  Kind kind = Kind::kPut;
  std::string key{};
  std::string value{};               // kPut, kAppend, kSetValue
  int64_t delta = 0;                 // kIncrement
  std::chrono::milliseconds ttl{0};  // kPut, kExpire; as in WriteOptions

  static Mutation Put(std::string key, std::string value, std::chrono::milliseconds ttl = {}) {
    return {Kind::kPut, std::move(key), std::move(value), 0, ttl};
  }
  static Mutation Delete(std::string key) { return {Kind::kDelete, std::move(key), {}, 0}; }
  static Mutation Increment(std::string key, int64_t delta = 1) {
    return {Kind::kIncrement, std::move(key), {}, delta};
  }
  static Mutation Append(std::string key, std::string value) {
    return {Kind::kAppend, std::move(key), std::move(value), 0};
  }
  // Reads the key as the operations before it have left it, into MutationResult::entry.
  static Mutation Get(std::string key) { return {Kind::kGet, std::move(key)}; }
  // As KvClient::Expire.
  static Mutation Expire(std::string key, std::chrono::milliseconds ttl) {
    return {Kind::kExpire, std::move(key), {}, 0, ttl};
  }
  // Like Put, but an existing key keeps its TTL, its lease and its created_version.
  static Mutation SetValue(std::string key, std::string value) {
    return {Kind::kSetValue, std::move(key), std::move(value)};
  }
};

// Atomically runs `then` if all conditions hold, else `otherwise`. The keys may be in any slots.
// With `otherwise` they must share a slot, so give them one {hash tag}.
struct Transaction {
  std::vector<Condition> conditions{};
  std::vector<Mutation> then{};
  std::vector<Mutation> otherwise{};

  Transaction& If(Condition condition) & {
    conditions.push_back(std::move(condition));
    return *this;
  }
  Transaction& Then(Mutation mutation) & {
    then.push_back(std::move(mutation));
    return *this;
  }
  Transaction& Else(Mutation mutation) & {
    otherwise.push_back(std::move(mutation));
    return *this;
  }
  // Adds a Get of each condition's key to `otherwise`, so a transaction that fails returns the
  // current values in the order of its conditions. Call it after the last If.
  Transaction& ElseGetCurrent() & {
    for (const Condition& condition : conditions) Else(Mutation::Get(condition.key));
    return *this;
  }
  Transaction&& If(Condition condition) && { return std::move(If(std::move(condition))); }
  Transaction&& Then(Mutation mutation) && { return std::move(Then(std::move(mutation))); }
  Transaction&& Else(Mutation mutation) && { return std::move(Else(std::move(mutation))); }
  Transaction&& ElseGetCurrent() && { return std::move(ElseGetCurrent()); }
};

struct GetResult : Entry {
  // For a stale read, the time since the replica last knew that it was up to date.
  std::chrono::milliseconds lag{0};
};
struct BatchGetResult {
  // One element per key, in request order; empty for an absent key.
  std::vector<std::optional<Entry>> entries;
  std::chrono::milliseconds lag{0};
};
struct ScanPage {
  std::vector<Entry> entries;
  uint64_t count = 0;           // set by a counting scan, which returns no entries
  std::string next_page_token;  // empty: the scan is done
  std::chrono::milliseconds lag{0};
  // Names the scan's snapshot, if it has one. As a page token, it stands for the first page.
  std::string snapshot_token{};
};

struct PutResult {
  uint64_t version = 0;
};
struct DeleteResult {
  bool found = false;    // whether there was such a key
  uint64_t version = 0;  // the deletion's version; 0: nothing was deleted
};
struct CasResult {
  bool swapped = false;
  // The version of the written row, or of the row that failed the condition (0: absent).
  uint64_t version = 0;
  // The current value, if the condition failed and the key exists.
  std::optional<std::string> current;
};
struct CompareAndDeleteResult {
  bool conditions_held = false;
  // The version of the deletion, or of the row that failed the condition. 0: the key was absent.
  uint64_t version = 0;
  // The current value, if the condition failed and the key exists.
  std::optional<std::string> current{};
};
struct ExpireResult {
  bool found = false;    // whether the key exists
  uint64_t version = 0;  // the key's new version
};
struct UpdateResult {
  std::string value{};  // as it was written
  uint64_t version = 0;
};
struct IncrementResult {
  int64_t value = 0;  // after the increment
  uint64_t version = 0;
};
struct AppendResult {
  uint64_t version = 0;
};
struct DeleteRangeResult {
  uint64_t deleted = 0;
  std::string next_page_token;  // empty: the range is done
};
struct MutationResult {
  uint64_t version = 0;          // of the write, the deletion or the entry; 0: not found
  int64_t number = 0;            // increment: the number after it
  bool not_found = false;        // delete, get or expire of an absent key
  std::optional<Entry> entry{};  // get: the entry, if the key exists
};
struct BatchResult {
  std::vector<MutationResult> results;  // one per mutation
};
struct TxnResult {
  bool conditions_held = false;
  std::vector<MutationResult> results;  // one per mutation of the branch that ran
};

}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_INCLUDE_FLOTILLA_TYPES_H_
