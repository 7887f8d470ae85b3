#include "node/requests/request_needs.h"

#include <algorithm>
#include <type_traits>
#include <variant>

#include "kv/redis/arguments.h"

namespace flotilla::node {

namespace {

template <typename T, typename... Kinds>
constexpr bool kIsOneOf = (std::is_same_v<T, Kinds> || ...);

bool IsBlindWrite(const kv::redis::Words& words) {
  const std::string& name = words[0];
  if (name == "set") {
    const auto looks = [](const std::string& option) {
      return kv::redis::Is(option, "get") || kv::redis::Is(option, "nx") ||
             kv::redis::Is(option, "xx");
    };
    return std::none_of(words.begin() + 3, words.end(), looks);
  }
  return name == "mset" || name == "setex" || name == "psetex" || name == "append" ||
         name == "del" || name == "unlink" || name == "hset" || name == "hmset" || name == "hdel";
}

}  // namespace

// A kind of operation that this does not name is for administrators.
template <typename Operation>
void PermissionCheck::Visit(const Operation& operation) {
  if constexpr (kIsOneOf<Operation, kv::Get>) {
    Need(Action::kRead, operation.key);
  } else if constexpr (kIsOneOf<Operation, kv::BatchGet>) {
    for (const std::string& key : operation.keys) Need(Action::kRead, key);
  } else if constexpr (kIsOneOf<Operation, kv::ScanPage>) {
    Need(Action::kRead, KeyRange{operation.from, operation.to});
  } else if constexpr (kIsOneOf<Operation, kv::Put, kv::Delete, kv::Append>) {
    Need(Action::kWrite, operation.key);
  } else if constexpr (kIsOneOf<Operation, kv::Increment>) {
    Need(Action::kWrite, operation.key);
    Need(Action::kRead, operation.key);
  } else if constexpr (kIsOneOf<Operation, kv::CompareAndSwap>) {
    Need(Action::kWrite, operation.condition.key);
    Need(Action::kRead, operation.condition.key);
  } else if constexpr (kIsOneOf<Operation, kv::DeleteRange>) {
    // Its page token names a key.
    Need(Action::kWrite, KeyRange{operation.from, operation.to});
    Need(Action::kRead, KeyRange{operation.from, operation.to});
  } else if constexpr (kIsOneOf<Operation, kv::Batch>) {
    Visit(operation.operations);
  } else if constexpr (kIsOneOf<Operation, kv::Txn>) {
    for (const kv::Condition& condition : operation.conditions) Need(Action::kRead, condition.key);
    Visit(operation.then);
    Visit(operation.otherwise);
  } else if constexpr (!kIsOneOf<Operation, kv::OpenSession, kv::CloseSession, kv::KeepAlive>) {
    Need(Action::kAdministrate, KeyRange());
  }
}

void PermissionCheck::Visit(const std::vector<kv::SimpleOperation>& operations) {
  for (const kv::SimpleOperation& operation : operations) {
    std::visit([this](const auto& one) { Visit(one); }, operation);
  }
}

void PermissionCheck::Visit(const kv::redis::Call& call) {
  for (const kv::redis::WatchedKey& watched : call.watched) Need(Action::kRead, watched.key);
  for (const kv::redis::Words& words : call.commands) {
    const kv::redis::Command* command = words.empty() ? nullptr : kv::redis::FindCommand(words[0]);
    if (command == nullptr || !command->Takes(words.size()))
      return Need(Action::kAdministrate, KeyRange());
    if (!Of(*command, words).ok()) return;
  }
}

absl::Status PermissionCheck::Of(const kv::Command& command) {
  std::visit([this](const auto& operation) { Visit(operation); }, command.operation);
  return verdict_;
}

absl::Status PermissionCheck::Of(const kv::ReadRequest& read) {
  std::visit([this](const auto& operation) { Visit(operation); }, read.operation);
  return verdict_;
}

absl::Status PermissionCheck::Of(const kv::redis::Command& command, const kv::redis::Words& words) {
  const bool reads = !IsBlindWrite(words);
  for (size_t i = 1; i < words.size(); ++i) {
    if (!command.IsKey(i)) continue;
    if (command.Has(kv::redis::kWrites)) Need(Action::kWrite, words[i]);
    if (reads) Need(Action::kRead, words[i]);
  }
  return verdict_;
}

void PermissionCheck::Need(Action action, const std::string& key) {
  // The string's terminator makes the key's successor without a copy.
  Need(action, KeyRange{key, std::string_view(key.c_str(), key.size() + 1)});
}

void PermissionCheck::Need(Action action, const KeyRange& range) {
  if (verdict_.ok()) verdict_ = authorizer_.Authorize(principal_, action, range);
}

size_t BytesOf(const kv::ReadRequest& read) {
  if (const auto* get = std::get_if<kv::Get>(&read.operation)) return get->key.size();
  if (const auto* batch = std::get_if<kv::BatchGet>(&read.operation)) {
    size_t bytes = 0;
    for (const std::string& key : batch->keys) bytes += key.size();
    return bytes;
  }
  if (const auto* call = std::get_if<kv::redis::Call>(&read.operation)) {
    size_t bytes = 0;
    for (const kv::redis::Words& words : call->commands) {
      for (const std::string& word : words) bytes += word.size();
    }
    return bytes;
  }
  const auto& scan = std::get<kv::ScanPage>(read.operation);
  return scan.from.size() + scan.to.size();
}

bool NeedsSpace(const SharedBytes& command) {
  const absl::StatusOr<kv::Command> decoded = kv::DecodeCommand(View(command));
  if (!decoded.ok()) return true;
  const kv::Operation& operation = decoded->operation;
  if (const auto* call = std::get_if<kv::redis::Call>(&operation))
    return kv::redis::AnyHas(*call, kv::redis::kGrows);
  const auto grows = [](const std::vector<kv::SimpleOperation>& operations) {
    return std::ranges::any_of(operations, [](const kv::SimpleOperation& one) {
      return !std::holds_alternative<kv::Delete>(one);
    });
  };
  if (const auto* batch = std::get_if<kv::Batch>(&operation)) return grows(batch->operations);
  if (const auto* txn = std::get_if<kv::Txn>(&operation))
    return grows(txn->then) || grows(txn->otherwise);
  return !std::holds_alternative<kv::Delete>(operation) &&
         !std::holds_alternative<kv::DeleteRange>(operation) &&
         !std::holds_alternative<kv::OpenSession>(operation) &&
         !std::holds_alternative<kv::CloseSession>(operation) &&
         !std::holds_alternative<kv::KeepAlive>(operation);
}

}  // namespace flotilla::node
