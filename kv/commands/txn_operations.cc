#include "kv/commands/txn_operations.h"

#include <algorithm>
#include <numeric>
#include <optional>
#include <span>
#include <utility>
#include <variant>

namespace flotilla::kv {

namespace {

sharding::SlotRange SlotsOfUse(const KeyUse& use) {
  const std::optional<sharding::Slot> slot = use.Slot();
  return slot.has_value() ? sharding::SlotRange{*slot, *slot} : sharding::SlotRange();
}

redis::Call WithCommands(const redis::Call& call, std::vector<redis::Words> commands) {
  return {.commands = std::move(commands),
          .is_transaction = call.is_transaction,
          .requires_all_replies = call.requires_all_replies,
          .resp3 = call.resp3,
          .unix_ms = call.unix_ms};
}

// With all that its encoding adds, such a transaction still fits into a message between peers.
constexpr size_t kLargestTxnBytes = 16 << 20;

}  // namespace

TxnLimits::TxnLimits(const Limits& limits, bool may_be_large)
    : keys((may_be_large ? 512 : 16) * limits.max_operations),
      commands(4 * keys),
      bytes(may_be_large ? std::min(4 * limits.max_command_bytes, kLargestTxnBytes)
                         : limits.max_command_bytes),
      handled_bytes(may_be_large ? 1 << 30 : redis::kHandledBytesMax) {}

void TxnBody::ListKeys(KeyVisitor use) const {
  for (const Condition& condition : conditions) use({Access::kRead, condition.key});
  for (const SimpleOperation& operation : operations) {
    std::visit([&](const auto& one) { one.ListKeys(use); }, operation);
  }
  call.ListKeys(use);
  for (const std::string& key : reserved_keys) use({Access::kReadWrite, key});
  for (const RangeCount& range : ranges) use({Access::kRead, range.from, &range.to});
}

bool TxnBody::Grows() const {
  if (call.GrowsInTxn()) return true;
  return std::ranges::any_of(operations, [](const SimpleOperation& operation) {
    return std::visit([](const auto& one) { return one.Grows(); }, operation);
  });
}

void TxnBody::Validate(Validator& check) const {
  const TxnLimits most = LimitsUnder(check.limits());
  check.AllowAnySlots();
  if (may_be_large) check.AllowTxnBytes(most.bytes);
  check.Require(!conditions.empty() || !ranges.empty() || !operations.empty() ||
                    !call.commands.empty() || !reserved_keys.empty(),
                "a transaction without conditions and operations");
  check.Limit("a transaction, in operations,", operations.size(), most.keys);
  check.Limit("a transaction, in conditions,", conditions.size(), most.keys);
  check.Limit("a transaction, in ranges,", ranges.size(), kMaxTxnRanges);
  check.Limit("a transaction, in commands,", call.commands.size(), most.commands);
  check.Limit("a reservation, in keys,", reserved_keys.size(), most.keys);
  check.Require(operations.empty() || call.commands.empty(), "both operations and Redis commands");
  check.Require(!reservation.has_value() || reservation->is_reservation(),
                "a malformed reservation");
  check.Require(
      !shares.has_value() || std::accumulate(shares->begin(), shares->end(), size_t{0}) == size(),
      "the shares of a commit do not add up");
  call.ValidateInTxn(check);
  for (const Condition& condition : conditions) check.Value(condition.value);
  for (const SimpleOperation& operation : operations) {
    std::visit([&](const auto& one) { one.Validate(check); }, operation);
  }
}

std::vector<sharding::SlotRange> TxnBody::Slots() const {
  std::vector<sharding::SlotRange> slot_ranges;
  ListKeys([&slot_ranges](const KeyUse& use) { slot_ranges.push_back(SlotsOfUse(use)); });
  if (std::ranges::any_of(slot_ranges, &sharding::SlotRange::HasAllSlots))
    return {sharding::SlotRange()};
  std::ranges::sort(slot_ranges, {}, &sharding::SlotRange::first);
  slot_ranges.erase(std::ranges::unique(slot_ranges).begin(), slot_ranges.end());
  return slot_ranges;
}

sharding::Slot TxnBody::Home() const {
  std::optional<sharding::Slot> lowest;
  ListKeys([&lowest](const KeyUse& use) {
    const sharding::Slot slot = SlotsOfUse(use).first;
    lowest = std::min(lowest.value_or(slot), slot);
  });
  return lowest.value_or(sharding::Slot());
}

void TxnBody::ListKeysIn(const sharding::SlotRange& slots, KeyVisitor use) const {
  ListKeys([&](const KeyUse& one) {
    if (one.range_end != nullptr || slots.Contains(sharding::SlotOf(one.key))) use(one);
  });
}

TxnBody TxnBody::PartIn(const sharding::SlotRange& slots) const {
  TxnBody part{.ranges = ranges, .reservation = reservation, .may_be_large = may_be_large};
  for (const Condition& condition : conditions) {
    if (slots.Contains(sharding::SlotOf(condition.key))) part.conditions.push_back(condition);
  }
  for (const SimpleOperation& operation : operations) {
    if (slots.Contains(sharding::SlotOf(KeyOf(operation)))) part.operations.push_back(operation);
  }
  part.call = WithCommands(call, {});
  for (const redis::Words& words : call.commands) {
    if (slots.Contains(sharding::SlotOf(redis::RoutingKeyOf(words))))
      part.call.commands.push_back(words);
  }
  for (const std::string& key : reserved_keys) {
    if (slots.Contains(sharding::SlotOf(key))) part.reserved_keys.push_back(key);
  }
  if (!shares.has_value()) return part;
  part.shares.emplace();
  size_t next = 0;
  for (const uint32_t share : *shares) {
    uint32_t& kept = part.shares->emplace_back();
    for (const size_t end = next + share; next < end; ++next) {
      const std::string_view key =
          operations.empty() ? redis::RoutingKeyOf(call.commands[next]) : KeyOf(operations[next]);
      if (slots.Contains(sharding::SlotOf(key))) ++kept;
    }
  }
  return part;
}

TxnBody TxnBody::Slice(size_t first, size_t count) const {
  const auto slice_of = [&](const auto& all) {
    const auto some = all.empty() ? std::span(all) : std::span(all).subspan(first, count);
    return std::vector(some.begin(), some.end());
  };
  return {.operations = slice_of(operations), .call = WithCommands(call, slice_of(call.commands))};
}

}  // namespace flotilla::kv
