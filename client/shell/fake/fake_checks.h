// The fake client refuses the requests that a cluster refuses.
#ifndef FLOTILLA_CLIENT_SHELL_FAKE_FAKE_CHECKS_H_
#define FLOTILLA_CLIENT_SHELL_FAKE_FAKE_CHECKS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "client/shell/request_rules.h"
#include "flotilla/kv_client.h"

namespace flotilla::client::fake {

// The limits of a real cluster (docs/limitations.md).
inline constexpr size_t kMaxKeyBytes = 4 << 10;
inline constexpr size_t kMaxValueBytes = 1 << 20;
inline constexpr size_t kMaxReadBytes = 4 << 20;
inline constexpr size_t kMaxOperations = 256;  // of a transaction with `otherwise`
inline constexpr size_t kMaxRowsCounted = 10'000;
inline constexpr uint32_t kMaxPageSize = 1000;

inline Status Invalid(std::string message) {
  return Status(StatusCode::kInvalidArgument, std::move(message), reason::kInvalidRequest);
}

inline Status CheckKey(const std::string& key) {
  if (key.empty()) return Invalid("a key has at least one byte");
  if (key.size() <= kMaxKeyBytes) return Status();
  return Invalid("a key has at most " + std::to_string(kMaxKeyBytes) + " bytes, not " +
                 std::to_string(key.size()));
}

inline Status CheckValue(const std::string& value) {
  if (value.size() <= kMaxValueBytes) return Status();
  return Invalid("a value has at most " + std::to_string(kMaxValueBytes) + " bytes, not " +
                 std::to_string(value.size()));
}

inline Status CheckRow(const std::string& key, const std::string& value) {
  const Status status = CheckKey(key);
  return status.ok() ? CheckValue(value) : status;
}

inline Status CheckNoRangeCount(const std::optional<Condition>& condition) {
  if (!condition.has_value() || condition->kind != Condition::Kind::kRangeCount) return Status();
  return Invalid("only a Txn takes a range_count as a condition");
}

// Checks a transaction, or a batch as its `then`, and keeps the first failure.
class TxnCheck {
 public:
  static Status Of(const Transaction& transaction) {
    TxnCheck check;
    for (const Condition& condition : transaction.conditions) check.Add(condition);
    for (const Mutation& one : transaction.then) check.Add(one.key, one.value);
    for (const Mutation& one : transaction.otherwise) check.Add(one.key, one.value);
    const size_t conditions = transaction.conditions.size() - check.ranges_;
    if (!transaction.otherwise.empty()) {
      check.AllowOtherwise(conditions + transaction.then.size() + transaction.otherwise.size());
    }
    check.Limit("a transaction, in operations,", transaction.then.size(), kMaxTxnOperations);
    check.Limit("a transaction, in conditions,", conditions, kMaxTxnOperations);
    check.Limit("a transaction, in ranges,", check.ranges_, kMaxTxnRanges);
    check.Limit("a command, in bytes,", check.bytes_, kMaxCommandBytes);
    return check.status_;
  }

 private:
  void Add(const std::string& key, const std::string& value) {
    if (status_.ok()) status_ = CheckRow(key, value);
    bytes_ += key.size() + value.size();
    lowest_slot_ = std::min(lowest_slot_, HashSlot(key));
    highest_slot_ = std::max(highest_slot_, HashSlot(key));
  }
  void Add(const Condition& condition) {
    if (condition.kind != Condition::Kind::kRangeCount) return Add(condition.key, condition.value);
    ++ranges_;
    Limit("a range's start", condition.key.size(), kMaxKeyBytes + 1);
    Limit("a range's end", condition.end_key.size(), kMaxKeyBytes + 1);
    if (!condition.end_key.empty() && condition.end_key < condition.key) {
      Refuse("a range ends before it starts");
    }
  }
  void AllowOtherwise(size_t items) {
    const std::string way_out = "; a transaction without `otherwise` has no such limit";
    if (ranges_ > 0) Refuse("a transaction with a range_count cannot have `otherwise`");
    if (lowest_slot_ != highest_slot_) {
      Refuse("the keys of an atomic command must share a slot, but are in " +
             std::to_string(lowest_slot_) + " and " + std::to_string(highest_slot_) +
             "; give them a common {hash tag}" + way_out);
    }
    Limit("a transaction, in conditions and operations,", items, kMaxOperations, way_out);
  }
  void Limit(const std::string& what, size_t actual, size_t limit, const std::string& hint = "") {
    if (actual <= limit) return;
    Refuse(what + " is too large: " + std::to_string(actual) + ", the limit is " +
           std::to_string(limit) + hint);
  }
  void Refuse(std::string message) {
    if (status_.ok()) status_ = Invalid(std::move(message));
  }

  Status status_;
  uint16_t lowest_slot_ = UINT16_MAX;
  uint16_t highest_slot_ = 0;
  size_t ranges_ = 0;
  size_t bytes_ = 0;
};

}  // namespace flotilla::client::fake

#endif  // FLOTILLA_CLIENT_SHELL_FAKE_FAKE_CHECKS_H_
