// What follows from the definitions of operations and reads: role, keys, slot and size.
#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "kv/command.h"
#include "kv/read.h"

namespace flotilla::kv {

namespace {

struct FirstUse {
  const std::string* key = nullptr;
  bool is_range = false;
};

template <typename T>
FirstUse FirstUseOf(const T& request) {
  FirstUse first;
  if constexpr (requires { request.FirstKey(); }) {
    first.key = request.FirstKey();
  } else if constexpr (ListsKeys<T>) {
    request.ListKeys([&first](const KeyUse& use) {
      if (first.key == nullptr) first = {&use.key, use.range_end != nullptr};
    });
  }
  return first;
}

template <typename... Ts>
FirstUse FirstUseOf(const std::variant<Ts...>& request) {
  return std::visit([](const auto& one) { return FirstUseOf(one); }, request);
}

template <typename... Ts>
std::optional<sharding::Slot> AddressedSlotOfAny(const std::variant<Ts...>& request) {
  const auto slot_of = []<typename T>(const T& one) -> std::optional<sharding::Slot> {
    if constexpr (AddressesSlot<T>) return one.AddressedSlot();
    return std::nullopt;
  };
  return std::visit(slot_of, request);
}

template <typename T>
bool MayGrow(const T& operation) {
  if constexpr (requires { operation.Grows(); }) {
    return operation.Grows();
  } else {
    return T::kRole == Role::kInternal;
  }
}

bool IsReadKey(const SimpleOperation& operation) {
  return std::holds_alternative<ReadKey>(operation);
}

bool BodyOnlyReads(const TxnBody& body) {
  return std::ranges::all_of(body.operations, IsReadKey) && !body.call.Writes();
}

}  // namespace

Role RoleOf(const Operation& operation) {
  return std::visit([]<typename T>(const T&) { return T::kRole; }, operation);
}

bool IsOutsideSessions(const Operation& operation) {
  return std::visit([]<typename T>(const T&) { return RunsOutsideSessions<T>; }, operation);
}

void ListKeys(const Command& command, KeyVisitor use) {
  const auto list = [&]<typename T>(const T& operation) {
    if constexpr (DataOperation<T>) operation.ListKeys(use);
  };
  std::visit(list, command.operation);
}

void ListKeys(const ReadRequest& read, KeyVisitor use) {
  std::visit([&](const auto& operation) { operation.ListKeys(use); }, read.operation);
}

const std::string* FirstKeyOf(const Command& command) {
  const FirstUse first = FirstUseOf(command.operation);
  return first.is_range ? nullptr : first.key;
}

std::string_view RoutingKeyOf(const Command& command) {
  const std::string* const key = FirstUseOf(command.operation).key;
  return key == nullptr ? std::string_view() : *key;
}

std::string_view RoutingKeyOf(const ReadRequest& read) {
  const std::string* const key = FirstUseOf(read.operation).key;
  return key == nullptr ? std::string_view() : *key;
}

std::optional<sharding::Slot> AddressedSlotOf(const Command& command) {
  return AddressedSlotOfAny(command.operation);
}

std::optional<sharding::Slot> AddressedSlotOf(const ReadRequest& read) {
  return AddressedSlotOfAny(read.operation);
}

std::optional<sharding::Slot> SlotOf(const Command& command) {
  if (const std::optional<sharding::Slot> slot = AddressedSlotOf(command)) return slot;
  const std::string* const key = FirstKeyOf(command);
  if (key == nullptr) return std::nullopt;
  return sharding::SlotOf(*key);
}

std::optional<sharding::Slot> SlotOf(const ReadRequest& read) {
  std::optional<sharding::Slot> shared;
  bool is_first = true;
  ListKeys(read, [&](const KeyUse& use) {
    if (!is_first && !shared.has_value()) return;
    const std::optional<sharding::Slot> slot = use.Slot();
    shared = is_first || shared == slot ? slot : std::nullopt;
    is_first = false;
  });
  return shared;
}

size_t BytesOf(const ReadRequest& read) {
  return std::visit([](const auto& operation) { return operation.ByteSize(); }, read.operation);
}

Duration WaitOf(const ReadRequest& read) {
  if (std::holds_alternative<OpenSnapshot>(read.operation)) return OpenSnapshot::kLongestWait;
  // A read that may wait goes to the leader, which has the queues.
  if (std::holds_alternative<ListLockQueues>(read.operation)) return Duration(1);
  if (const auto* const writes = std::get_if<AwaitWrites>(&read.operation))
    return std::chrono::milliseconds(writes->wait_ms);
  const auto* const changes = std::get_if<ReadChanges>(&read.operation);
  return std::chrono::milliseconds(changes == nullptr ? 0 : changes->wait_ms);
}

bool OnlyReads(const Operation& operation) {
  if (const auto* begin = std::get_if<BeginTxn>(&operation)) return BodyOnlyReads(begin->body);
  if (const auto* prepare = std::get_if<PrepareTxn>(&operation))
    return BodyOnlyReads(prepare->body);
  const auto* const call = std::get_if<redis::Call>(&operation);
  return call != nullptr && call->is_transaction && !call->Writes();
}

bool LazyCommand::NeedsSpace() {
  const absl::StatusOr<Command>& decoded = Decoded();
  if (!decoded.ok()) return true;
  const auto needs_space = [](const auto& operation) { return MayGrow(operation); };
  // The system rows are few and bounded, and a full disk must not keep a user's permissions in
  // force.
  return decoded->keyspace != kSystemKeyspace && std::visit(needs_space, decoded->operation);
}

}  // namespace flotilla::kv
