// Validate: what can be refused without looking at the state.
#include <algorithm>
#include <string>
#include <utility>

#include "base/status_macros.h"
#include "kv/command.h"
#include "kv/read.h"
#include "kv/redis/commands.h"
#include "kv/rows/rows.h"

namespace flotilla::kv {

namespace {

absl::Status Refuse(const std::string& message) { return absl::InvalidArgumentError(message); }

absl::Status CheckLimit(std::string_view what, size_t actual, size_t limit) {
  if (actual <= limit) [[likely]] {
    return absl::OkStatus();
  }
  return Refuse(std::string(what) + " is too large: " + std::to_string(actual) + ", the limit is " +
                std::to_string(limit));
}

absl::Status CheckKey(std::string_view key, const Limits& limits) {
  if (key.empty()) return Refuse("a key is empty; it must have 1 byte at least");
  return CheckLimit("a key, in bytes,", key.size(), limits.max_key_bytes);
}

// A bound need not be a key: the successor of the longest key is one byte longer.
absl::Status CheckRange(std::string_view from, std::string_view to, const Limits& limits) {
  FLOTILLA_RETURN_IF_ERROR(CheckLimit("a range's start", from.size(), limits.max_key_bytes + 1));
  FLOTILLA_RETURN_IF_ERROR(CheckLimit("a range's end", to.size(), limits.max_key_bytes + 1));
  if (!to.empty() && to < from) return Refuse("a range ends before it starts");
  return absl::OkStatus();
}

absl::Status CheckKeyspace(uint32_t keyspace) {
  if (keyspace == 0 || keyspace == kSystemKeyspace) return absl::OkStatus();
  return Refuse("unknown keyspace " + std::to_string(keyspace) + "; there is only the default");
}

const Limits& LimitsIn(uint32_t keyspace, const Limits& configured) {
  static constexpr Limits kDefaults;
  return keyspace == kSystemKeyspace ? kDefaults : configured;
}

absl::Status CheckTimeToLive(uint64_t ttl_ms) {
  constexpr uint64_t kCenturyMs = uint64_t{36'525} * 24 * 60 * 60 * 1000;
  return CheckLimit("a time to live, in milliseconds,", ttl_ms, kCenturyMs);
}

// A row that cannot be read back would stop every replica, so a page is checked to the last byte.
absl::Status CheckRestorePage(const RestorePage& page, const Limits& limits) {
  if (page.id == 0) return Refuse("a restore without an id");
  for (const RestorePage::Key& key : page.keys) {
    FLOTILLA_RETURN_IF_ERROR(CheckKey(key.key, limits));
    if (!key.is_hash) {
      FLOTILLA_RETURN_IF_ERROR(CheckLimit("a value", key.value.size(), limits.max_value_bytes));
    }
    if (key.created_version == 0 || key.created_version > key.version ||
        (key.is_hash && !DecodeHashHead(key.value).ok())) {
      return Refuse("a malformed key in a restore");
    }
  }
  for (const RestorePage::Field& field : page.fields) {
    Decoder row(field.row);
    row.Varint();
    if (!row.ok()) return Refuse("a malformed field in a restore");
    FLOTILLA_RETURN_IF_ERROR(CheckLimit("a value", row.rest().size(), limits.max_value_bytes));
  }
  for (const RestorePage::Session& session : page.sessions) {
    const absl::StatusOr<std::vector<StoredAnswer>> answers = ListAnswers(session.answers);
    const auto is_whole = [&](const StoredAnswer& one) {
      return DecodeAnswer(session.answers, one).ok();
    };
    if (!DecodeSessionToken(session.token).ok() || !answers.ok() ||
        !std::ranges::all_of(*answers, is_whole)) {
      return Refuse("a malformed session in a restore");
    }
  }
  return absl::OkStatus();
}

class CommandChecker {
 public:
  explicit CommandChecker(const Limits& limits) : limits_(limits) {}

  absl::Status operator()(const Put& put) {
    FLOTILLA_RETURN_IF_ERROR(CheckKey(put.key));
    FLOTILLA_RETURN_IF_ERROR(CheckTimeToLive(put.ttl_ms));
    return CheckValue(put.value);
  }
  absl::Status operator()(const Delete& del) { return CheckKey(del.key); }
  absl::Status operator()(const Increment& increment) { return CheckKey(increment.key); }
  absl::Status operator()(const Append& append) {
    FLOTILLA_RETURN_IF_ERROR(CheckKey(append.key));
    return CheckValue(append.value);
  }
  absl::Status operator()(const CompareAndSwap& cas) {
    FLOTILLA_RETURN_IF_ERROR(CheckCondition(cas.condition));
    FLOTILLA_RETURN_IF_ERROR(CheckTimeToLive(cas.ttl_ms));
    return CheckValue(cas.value);
  }
  absl::Status operator()(const DeleteRange& range) {
    FLOTILLA_RETURN_IF_ERROR(CheckRange(range.from, range.to, limits_));
    if (range.limit == 0) return Refuse("a delete-range of no keys; the limit must be 1 at least");
    return CheckLimit("a delete-range's page", range.limit, limits_.max_delete_range);
  }
  absl::Status operator()(const Batch& batch) {
    if (batch.operations.empty()) return Refuse("a batch without operations");
    FLOTILLA_RETURN_IF_ERROR(
        CheckLimit("a batch, in operations,", batch.operations.size(), limits_.max_operations));
    return CheckOperations(batch.operations);
  }
  absl::Status operator()(const Txn& txn) {
    const size_t size = txn.conditions.size() + txn.then.size() + txn.otherwise.size();
    if (size == 0) return Refuse("a transaction without conditions and operations");
    FLOTILLA_RETURN_IF_ERROR(
        CheckLimit("a transaction, in conditions and operations,", size, limits_.max_operations));
    for (const Condition& condition : txn.conditions) {
      FLOTILLA_RETURN_IF_ERROR(CheckCondition(condition));
      FLOTILLA_RETURN_IF_ERROR(CheckSlot(condition.key));
    }
    FLOTILLA_RETURN_IF_ERROR(CheckOperations(txn.then));
    return CheckOperations(txn.otherwise);
  }
  absl::Status operator()(const OpenSession&) { return absl::OkStatus(); }
  absl::Status operator()(const CloseSession&) { return absl::OkStatus(); }
  absl::Status operator()(const KeepAlive&) { return absl::OkStatus(); }
  absl::Status operator()(const SplitShard& split) {
    if (split.child.is_none()) return Refuse("a split names no child");
    if (split.at.value == 0 || split.at.value >= sharding::kSlotCount) {
      return Refuse("a shard cannot be split at slot " + std::to_string(split.at.value));
    }
    return absl::OkStatus();
  }
  absl::Status operator()(const CallOffSplit&) { return absl::OkStatus(); }
  absl::Status operator()(const SweepShard&) { return absl::OkStatus(); }
  absl::Status operator()(const Reap&) { return absl::OkStatus(); }
  absl::Status operator()(const DigestPage& page) {
    constexpr size_t kLargestPage = 16 << 20;
    return CheckLimit("a page to digest, in bytes,", page.bytes, kLargestPage);
  }
  absl::Status operator()(const RestorePage& page) { return CheckRestorePage(page, limits_); }
  absl::Status operator()(const redis::Call& call) {
    if (call.FirstKey() == nullptr) return Refuse("a call without keys");
    for (const redis::WatchedKey& watched : call.watched) {
      FLOTILLA_RETURN_IF_ERROR(CheckKey(watched.key));
      FLOTILLA_RETURN_IF_ERROR(CheckSlot(watched.key));
    }
    for (const redis::Words& words : call.commands) {
      const redis::Command* command = words.empty() ? nullptr : redis::FindCommand(words[0]);
      if (command == nullptr || !command->Takes(words.size()))
        return Refuse("a malformed Redis command");
      for (size_t i = 1; i < words.size(); ++i) {
        const bool is_key = command->IsKey(i);
        FLOTILLA_RETURN_IF_ERROR(is_key ? CheckKey(words[i]) : CheckValue(words[i]));
        if (is_key) FLOTILLA_RETURN_IF_ERROR(CheckSlot(words[i]));
      }
    }
    return CheckLimit("a call, in watched keys,", call.watched.size(), limits_.max_batch_get);
  }

  absl::Status CheckSize() const {
    return CheckLimit("a command, in bytes,", bytes_, limits_.max_command_bytes);
  }

 private:
  absl::Status CheckKey(std::string_view key) {
    bytes_ += key.size();
    return kv::CheckKey(key, limits_);
  }
  absl::Status CheckValue(std::string_view value) {
    bytes_ += value.size();
    return CheckLimit("a value, in bytes,", value.size(), limits_.max_value_bytes);
  }
  absl::Status CheckCondition(const Condition& condition) {
    FLOTILLA_RETURN_IF_ERROR(CheckKey(condition.key));
    return CheckValue(condition.value);
  }
  absl::Status CheckOperations(const std::vector<SimpleOperation>& operations) {
    for (const SimpleOperation& operation : operations) {
      FLOTILLA_RETURN_IF_ERROR(std::visit(*this, operation));
      FLOTILLA_RETURN_IF_ERROR(
          std::visit([&](const auto& o) { return CheckSlot(o.key); }, operation));
    }
    return absl::OkStatus();
  }
  // Always, also while one shard owns all slots: a split must not change what is accepted.
  absl::Status CheckSlot(std::string_view key) {
    const sharding::Slot slot = sharding::SlotOf(key);
    if (!slot_.has_value()) slot_ = slot;
    if (*slot_ == slot) return absl::OkStatus();
    return Refuse("the keys of an atomic command must share a slot, but are in " +
                  std::to_string(slot_->value) + " and " + std::to_string(slot.value) +
                  "; give them a common {hash tag}");
  }

  const Limits& limits_;
  size_t bytes_ = 0;  // of keys and values so far
  std::optional<sharding::Slot> slot_;
};

absl::Status CheckIdentity(const Command& command) {
  const WriteIdentity& identity = command.identity;
  const bool of_shard = std::holds_alternative<SplitShard>(command.operation) ||
                        std::holds_alternative<CallOffSplit>(command.operation) ||
                        std::holds_alternative<RestorePage>(command.operation) ||
                        std::holds_alternative<SweepShard>(command.operation) ||
                        std::holds_alternative<DigestPage>(command.operation) ||
                        std::holds_alternative<Reap>(command.operation);
  if (of_shard && identity.session.has_value()) return Refuse("a shard's own command in a session");
  const bool opens = std::holds_alternative<OpenSession>(command.operation);
  const bool about_session = opens || std::holds_alternative<CloseSession>(command.operation) ||
                             std::holds_alternative<KeepAlive>(command.operation);
  if (!identity.session.has_value()) {
    if (about_session && !opens) return Refuse("the command names no session");
    return absl::OkStatus();
  }
  if (opens) return Refuse("a session is opened outside any other");
  if (about_session) return absl::OkStatus();
  if (identity.sequence == 0) return Refuse("sequence numbers begin at 1");
  if (identity.acknowledged_below <= identity.sequence) return absl::OkStatus();
  return Refuse("the write has sequence number " + std::to_string(identity.sequence) +
                ", but all below " + std::to_string(identity.acknowledged_below) +
                " are acknowledged");
}

struct ReadChecker {
  const Limits& limits;

  absl::Status operator()(const Get& get) const { return CheckKey(get.key, limits); }
  absl::Status operator()(const BatchGet& get) const {
    FLOTILLA_RETURN_IF_ERROR(
        CheckLimit("a batch of gets, in keys,", get.keys.size(), limits.max_batch_get));
    for (const std::string& key : get.keys) FLOTILLA_RETURN_IF_ERROR(CheckKey(key, limits));
    return absl::OkStatus();
  }
  absl::Status operator()(const ScanPage& page) const {
    if (page.max_rows == 0) return Refuse("a page of no rows; max_rows must be 1 at least");
    return CheckRange(page.from, page.to, limits);
  }
  absl::Status operator()(const redis::Call& call) const {
    CommandChecker checker(limits);
    FLOTILLA_RETURN_IF_ERROR(checker(call));
    if (redis::AnyHas(call, redis::kWrites) || !call.watched.empty())
      return Refuse("a read that needs the log");
    return checker.CheckSize();
  }
};

}  // namespace

absl::Status Validate(const Command& command, const Limits& limits) {
  FLOTILLA_RETURN_IF_ERROR(CheckKeyspace(command.keyspace));
  FLOTILLA_RETURN_IF_ERROR(CheckIdentity(command));
  CommandChecker checker(LimitsIn(command.keyspace, limits));
  FLOTILLA_RETURN_IF_ERROR(std::visit(checker, command.operation));
  return checker.CheckSize();
}

absl::Status Validate(const ReadRequest& request, const Limits& limits) {
  FLOTILLA_RETURN_IF_ERROR(CheckKeyspace(request.keyspace));
  return std::visit(ReadChecker{LimitsIn(request.keyspace, limits)}, request.operation);
}

}  // namespace flotilla::kv
