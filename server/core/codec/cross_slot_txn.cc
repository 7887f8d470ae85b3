#include "server/core/codec/cross_slot_txn.h"

#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "sharding/slot.h"

namespace flotilla::server {
namespace {

bool SpansSlots(const kv::Command& command) {
  std::optional<sharding::Slot> first;
  bool spans = false;
  kv::ListKeys(command, [&](const kv::KeyUse& use) {
    if (spans) return;
    const sharding::Slot slot = sharding::SlotOf(use.key);
    spans = first.has_value() && *first != slot;
    first = slot;
  });
  return spans;
}

}  // namespace

// The usual call is valid as it is, and pays for nothing else.
absl::Status ValidateOrWiden(kv::Command& command, std::vector<kv::RangeCount> ranges,
                             const kv::Limits& limits, SharedBytes& why_cross_slot) {
  const bool has_ranges = !ranges.empty();
  absl::Status as_one_command = has_ranges ? absl::OkStatus() : kv::Validate(command, limits);
  if (as_one_command.ok() && !has_ranges) return as_one_command;
  auto* const batch = std::get_if<kv::Batch>(&command.operation);
  auto* const txn = std::get_if<kv::Txn>(&command.operation);
  if (batch == nullptr && txn == nullptr) return as_one_command;
  const size_t items = batch != nullptr
                           ? batch->operations.size()
                           : txn->conditions.size() + txn->then.size() + txn->otherwise.size();
  if (!has_ranges && items <= limits.max_operations && !SpansSlots(command)) return as_one_command;

  if (txn != nullptr && !txn->otherwise.empty()) {
    return absl::InvalidArgumentError(
        has_ranges ? "a transaction with a range_count cannot have `otherwise`"
                   : absl::StrCat(as_one_command.message(),
                                  "; a transaction without `otherwise` has no such limit"));
  }
  kv::TxnBody body{.ranges = std::move(ranges)};
  body.operations = std::move(batch != nullptr ? batch->operations : txn->then);
  if (txn != nullptr) body.conditions = std::move(txn->conditions);
  command.operation = kv::BeginTxn{std::move(body)};
  if (!has_ranges) why_cross_slot = MakeBytes(std::string(as_one_command.message()));
  return kv::Validate(command, limits);
}

void RefuseAsBeforeUpgrade(std::string_view why_cross_slot, bool maybe_tried, node::Error& error) {
  if (error.code != absl::StatusCode::kUnimplemented) return;
  error.code = absl::StatusCode::kInvalidArgument;
  error.message = std::string(why_cross_slot) +
                  "; or lift this limit with flotilla cluster upgrade, once all nodes run the new "
                  "release";
  // During the upgrade, another node may have accepted an earlier try.
  if (maybe_tried) error.outcome = node::Outcome::kUnknown;
}

}  // namespace flotilla::server
