// Checks one request against the limits, without looking at a shard's state.
//
// It keeps the first failure and ignores later ones, so a definition lists its checks without
// testing each. Every replica validates a command again when it applies it. What is accepted is
// therefore part of the log's meaning, and changes only with the cluster version.
#ifndef FLOTILLA_KV_COMMANDS_VALIDATOR_H_
#define FLOTILLA_KV_COMMANDS_VALIDATOR_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "absl/status/status.h"
#include "kv/commands/limits.h"
#include "sharding/slot.h"

namespace flotilla::kv {

class Validator {
 public:
  explicit Validator(const Limits& limits) : limits_(limits) {}

  const Limits& limits() const { return limits_; }
  bool ok() const { return status_.ok(); }

  void Require(bool holds, std::string_view refusal) {
    if (!holds) Refuse(refusal);
  }
  // `what` is the subject of the refusal: "... is too large".
  void Limit(std::string_view what, size_t actual, size_t limit) {
    if (actual > limit) RefuseSize(what, actual, limit);
  }
  void Refuse(std::string_view refusal);

  // The key must outlive the validator.
  void Key(std::string_view key);
  void Range(std::string_view from, std::string_view to);
  void Value(std::string_view value);
  void TimeToLive(uint64_t ttl_ms);
  // The keys that follow must be in the slot of the request's lease.
  void LeaseSlot(sharding::Slot slot);

  // From here on, all keys must share a slot. Keys and values together must fit one command.
  void RequireAtomic() { is_atomic_ = true; }
  // Lifts the first of those two rules.
  void AllowAnySlots() { allows_any_slots_ = true; }
  // Keys and values together may have this size, instead of having to fit one command.
  void AllowTxnBytes(size_t bytes) { txn_bytes_ = bytes; }
  // Returns the first failure, as kInvalidArgument.
  absl::Status Finish();

 private:
  void RefuseSize(std::string_view what, size_t actual, size_t limit);
  void CheckSlot(std::string_view key);

  const Limits& limits_;
  absl::Status status_;
  bool is_atomic_ = false;
  bool allows_any_slots_ = false;
  size_t bytes_ = 0;  // of the keys and values so far
  std::optional<size_t> txn_bytes_;
  std::optional<sharding::Slot> lease_slot_;
  std::string_view first_key_;
  std::optional<sharding::Slot> slot_;  // of first_key_; computed once there is a second key
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_COMMANDS_VALIDATOR_H_
