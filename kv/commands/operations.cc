#include "kv/commands/operations.h"

#include <algorithm>

namespace flotilla::kv {

namespace {

using Operations = std::vector<SimpleOperation>;

uint32_t VersionOfAll(const Operations& operations) {
  uint32_t version = 1;
  for (const SimpleOperation& operation : operations) {
    std::visit([&](const auto& one) { version = std::max(version, VersionOf(one)); }, operation);
  }
  return version;
}

void ListKeysOfAll(const Operations& operations, KeyVisitor use) {
  for (const SimpleOperation& operation : operations) {
    std::visit([&](const auto& one) { one.ListKeys(use); }, operation);
  }
}

bool AnyGrows(const Operations& operations) {
  return std::ranges::any_of(operations, [](const SimpleOperation& operation) {
    return std::visit([](const auto& one) { return one.Grows(); }, operation);
  });
}

void ValidateAll(const Operations& operations, Validator& check) {
  for (const SimpleOperation& operation : operations) {
    std::visit([&](const auto& one) { one.Validate(check); }, operation);
  }
}

}  // namespace

const std::string& KeyOf(const SimpleOperation& operation) {
  return std::visit([](const auto& one) -> const std::string& { return one.key; }, operation);
}

uint32_t Batch::VersionNeeded() const { return VersionOfAll(operations); }
void Batch::ListKeys(KeyVisitor use) const { ListKeysOfAll(operations, use); }
bool Batch::Grows() const { return AnyGrows(operations); }

void Batch::Validate(Validator& check) const {
  check.Require(!operations.empty(), "a batch without operations");
  check.Limit("a batch, in operations,", operations.size(), check.limits().max_operations);
  ValidateAll(operations, check);
}

uint32_t Txn::VersionNeeded() const {
  uint32_t version = std::max(VersionOfAll(then), VersionOfAll(otherwise));
  for (const Condition& one : conditions) version = std::max(version, one.VersionNeeded());
  return version;
}

void Txn::ListKeys(KeyVisitor use) const {
  for (const Condition& condition : conditions) use({Access::kRead, condition.key});
  ListKeysOfAll(then, use);
  ListKeysOfAll(otherwise, use);
}

bool Txn::Grows() const { return AnyGrows(then) || AnyGrows(otherwise); }

void Txn::Validate(Validator& check) const {
  const size_t size = conditions.size() + then.size() + otherwise.size();
  check.Require(size > 0, "a transaction without conditions and operations");
  check.Limit("a transaction, in conditions and operations,", size, check.limits().max_operations);
  for (const Condition& condition : conditions) check.Value(condition.value);
  ValidateAll(then, check);
  ValidateAll(otherwise, check);
}

void SplitShard::Validate(Validator& check) const {
  check.Require(!child.is_none(), "a split names no child");
  if (at.value == 0 || at.value >= sharding::kSlotCount) {
    check.Refuse("a shard cannot be split at slot " + std::to_string(at.value));
  }
}

}  // namespace flotilla::kv
