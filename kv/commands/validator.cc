#include "kv/commands/validator.h"

#include <limits>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"

namespace flotilla::kv {

namespace {

// A message must be UTF-8, and short enough for gRPC's trailers.
std::string QuoteKey(std::string_view key) {
  constexpr size_t kShownBytesMax = 100;
  return '"' + absl::CHexEscape(std::string(key.substr(0, kShownBytesMax))) +
         (key.size() > kShownBytesMax ? "\"..." : "\"");
}

}  // namespace

void Validator::Refuse(std::string_view refusal) {
  if (ok()) status_ = absl::InvalidArgumentError(std::string(refusal));
}

void Validator::RefuseSize(std::string_view what, size_t actual, size_t limit) {
  if (!ok()) return;
  Refuse(std::string(what) + " is too large: " + std::to_string(actual) + ", the limit is " +
         std::to_string(limit));
}

void Validator::Key(std::string_view key) {
  bytes_ += key.size();
  Require(!key.empty(), "a key is empty; it must have 1 byte at least");
  Limit("a key, in bytes,", key.size(), limits_.max_key_bytes);
  if (is_atomic_ && !allows_any_slots_ && ok()) CheckSlot(key);
}

// This applies also while one shard owns all slots: a split must not change what is accepted.
void Validator::CheckSlot(std::string_view key) {
  if (lease_slot_.has_value() && sharding::SlotOf(key) != *lease_slot_) {
    return Refuse("the key " + QuoteKey(key) + " is in slot " +
                  std::to_string(sharding::SlotOf(key).value) + ", but its lease is in slot " +
                  std::to_string(lease_slot_->value) +
                  "; give the keys of a lease a common {hash tag}");
  }
  if (first_key_.empty()) {
    first_key_ = key;
    return;
  }
  if (!slot_.has_value()) slot_ = sharding::SlotOf(first_key_);
  const sharding::Slot slot = sharding::SlotOf(key);
  if (*slot_ == slot) return;
  Refuse("the keys of an atomic command must share a slot, but are in " +
         std::to_string(slot_->value) + " and " + std::to_string(slot.value) + " (keys " +
         QuoteKey(first_key_) + " and " + QuoteKey(key) +
         "); give them a common {hash tag}, as in {cart}items and {cart}total: only the part in "
         "braces then decides the slot");
}

// A bound need not be a key: the successor of the longest key is one byte longer.
void Validator::Range(std::string_view from, std::string_view to) {
  Limit("a range's start", from.size(), limits_.max_key_bytes + 1);
  Limit("a range's end", to.size(), limits_.max_key_bytes + 1);
  Require(to.empty() || from <= to, "a range ends before it starts");
}

void Validator::Value(std::string_view value) {
  bytes_ += value.size();
  Limit("a value, in bytes,", value.size(), limits_.max_value_bytes);
}

void Validator::TimeToLive(uint64_t ttl_ms) {
  // As far as Redis commands can name an expiry.
  Limit("a time to live, in milliseconds,", ttl_ms, std::numeric_limits<int64_t>::max());
}

void Validator::LeaseSlot(sharding::Slot slot) {
  Require(slot.value < sharding::kSlotCount, "the lease id is malformed");
  lease_slot_ = slot;
}

absl::Status Validator::Finish() {
  if (txn_bytes_.has_value()) {
    Limit("a transaction, in bytes,", bytes_, *txn_bytes_);
  } else if (is_atomic_) {
    Limit("a command, in bytes,", bytes_, limits_.max_command_bytes);
  }
  return std::move(status_);
}

}  // namespace flotilla::kv
