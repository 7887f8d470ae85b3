#include "kv/redis/commands.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "base/check.h"
#include "base/limit.h"
#include "kv/redis/arguments.h"
#include "sharding/slot.h"

namespace flotilla::kv::redis {

namespace {

// Returns null unless the words are a known command with a fitting number of arguments.
const Command* WellFormedCommand(const Words& words) {
  const Command* command = words.empty() ? nullptr : FindCommand(words[0]);
  return command != nullptr && command->Takes(words.size()) ? command : nullptr;
}

bool IsSetThatReads(const Words& words) {
  const auto reads = [](const std::string& option) {
    return Is(option, "get") || Is(option, "nx") || Is(option, "xx");
  };
  return words[0] == "set" && std::any_of(words.begin() + 3, words.end(), reads);
}

}  // namespace

void Command::ListKeys(const Words& words, KeyVisitor use) const {
  Access access = Has(kWrites) ? Access::kReadWrite : Access::kRead;
  if (Has(kBlind) && !IsSetThatReads(words)) access = Access::kWrite;
  const KeyIndexes at = KeysIn(words);
  if (at.destination != 0 || keys == Keys::kSort) access = Access::kRead;
  for (size_t i = at.first; i < at.end; i += at.step) use({access, words[i]});
  if (at.destination != 0) use({Access::kWrite, words[at.destination]});
}

bool Command::SpansSlots(const Words& words) const {
  if (keys == Keys::kFirst || words.size() == 2) return false;
  const sharding::Slot first = sharding::SlotOf(RoutingKey(words));
  bool spans = false;
  ListKeys(words, [&](const KeyUse& use) { spans = spans || use.Slot() != first; });
  return spans;
}

const std::string& RoutingKeyOf(const Words& words) {
  const Command* const command = WellFormedCommand(words);
  return command == nullptr ? words[1] : command->RoutingKey(words);
}

const std::string* Call::FirstKey() const {
  if (!watched.empty()) return &watched[0].key;
  return commands.empty() || commands[0].size() < 2 ? nullptr : &RoutingKeyOf(commands[0]);
}

uint32_t Call::VersionNeeded() const { return AnyHas(*this, kSinceVersion4) ? 4 : 1; }

void Call::ListKeys(KeyVisitor use) const {
  for (const WatchedKey& one : watched) use({Access::kRead, one.key});
  for (const Words& words : commands) {
    if (const Command* command = WellFormedCommand(words)) {
      command->ListKeys(words, use);
    } else {
      // Its keys are unknown, so it needs the permissions to all.
      const std::string unbounded;
      use({Access::kReadWrite, unbounded, &unbounded});
    }
  }
}

bool Call::Grows() const { return AnyHas(*this, kGrows); }

bool Call::Writes() const { return AnyHas(*this, kWrites); }

void Call::Validate(Validator& check) const {
  check.Require(FirstKey() != nullptr, "a call without keys");
  for (const Words& words : commands) {
    const Command* command = WellFormedCommand(words);
    if (command == nullptr) return check.Refuse("a malformed Redis command");
    const KeyIndexes keys = command->KeysIn(words);
    for (size_t i = 1; i < words.size(); ++i) {
      if (!keys.Contains(i)) check.Value(words[i]);
    }
  }
  check.Limit("a call, in watched keys,", watched.size(), check.limits().max_batch_get);
}

// A full disk takes a shorter TTL only after a look at the key, which a transaction does not get.
bool Call::GrowsInTxn() const { return Grows() || AnyHas(*this, kSetsExpiry); }

void Call::ValidateInTxn(Validator& check) const {
  check.Require(watched.empty(), "watched keys that are not conditions");
  if (commands.empty()) return;
  check.Require(is_transaction, "Redis commands that may stop halfway");
  check.TimeToLive(unix_ms);
  Validate(check);
  for (const Words& words : commands) {
    if (!check.ok()) return;
    check.Require(!FindCommand(words[0])->SpansSlots(words), "a Redis command across slots");
  }
}

size_t CopyKeys::ByteSize() const {
  size_t bytes = 0;
  for (const KeyToCopy& one : keys) {
    bytes += sizeof(one) + one.key.size();
    for (const std::string& field : one.fields) bytes += sizeof(std::string) + field.size();
  }
  return bytes;
}

void CopyKeys::Validate(Validator& check) const {
  check.RequireAtomic();
  check.Require(!keys.empty(), "a copy of no keys");
  // MemberField adds a prefix and at most a digest to a member, which may be as long as a value.
  constexpr size_t kNameOverhead = 1 + 32;
  for (const KeyToCopy& one : keys) {
    for (const std::string_view field : one.fields)
      check.Value(field.substr(std::min(kNameOverhead, field.size())));
  }
}

size_t ReadCall::ByteSize() const {
  // An empty word takes memory too, which matters only if there are very many.
  constexpr size_t kFreeWords = 1000;
  size_t bytes = 0;
  size_t count = 0;
  for (const Words& words : call.commands) {
    count += words.size();
    for (const std::string& word : words) bytes += word.size();
  }
  return bytes + (count - std::min(count, kFreeWords)) * sizeof(std::string);
}

void ReadCall::Validate(Validator& check) const {
  check.RequireAtomic();
  call.Validate(check);
  check.Require(!AnyHas(call, kWrites) && call.watched.empty(), "a read that needs the log");
}

std::span<const Command> AllCommands() {
  static const auto* const kAll = [] {
    auto* const all = new std::vector<Command>;
    for (const auto table : {StringCommands(), KeyCommands(), HashCommands()}) {
      all->insert(all->end(), table.begin(), table.end());
    }
    for (const auto table : {BitCommands(), ListCommands(), SetCommands(), SortedSetCommands(),
                             StreamCommands(), SortCommands()}) {
      for (const Command& command : table) all->emplace_back(command).traits |= kSinceVersion4;
    }
    return all;
  }();
  return *kAll;
}

// Each replica looks a command up many times: to route, validate, lock and run it.
const Command* FindCommand(std::string_view name) {
  static const auto* const kByName = [] {
    auto* const by_name = new absl::flat_hash_map<std::string_view, const Command*>;
    for (const std::span<const Command> table : {AllCommands(), std::span(&LifetimeCommand(), 1)}) {
      for (const Command& command : table) by_name->emplace(command.name, &command);
    }
    return by_name;
  }();
  const auto found = kByName->find(name);
  return found == kByName->end() ? nullptr : found->second;
}

bool AnyHas(const Call& call, Trait trait) {
  return std::ranges::any_of(call.commands, [trait](const Words& words) {
    const Command* command = words.empty() ? nullptr : FindCommand(words[0]);
    return command != nullptr && command->Has(trait);
  });
}

std::optional<std::vector<Reply>> Run(const Call& call, Store& store, uint64_t most_bytes) {
  FLOTILLA_LIMIT(size_t, kEnoughBytes, 1 << 20, 1);
  for (const WatchedKey& watched : call.watched) {
    if (store.Find(watched.key).value_or(Item()).version != watched.version) return std::nullopt;
  }
  std::vector<Reply> replies;
  replies.reserve(call.commands.size());
  size_t bytes = 0;
  for (const Words& words : call.commands) {
    if (store.bytes_handled() >= most_bytes) break;
    if (bytes >= kEnoughBytes && !call.is_transaction) break;
    const Command* const command = WellFormedCommand(words);
    FLOTILLA_CHECK_MSG(command != nullptr, "a call runs without validation");
    const bool is_skipped = bytes > kReplyBytesMax && !command->Has(kWrites);
    Reply reply = is_skipped ? kReplyTooLarge : command->run({words, store, call.resp3});
    bytes += reply == kReplyTooLarge ? kReplyBytesMax : reply.size();
    // A short reply, such as OK, always has room.
    const bool fits = bytes <= kReplyBytesMax || reply.size() < 100;
    replies.push_back(fits ? std::move(reply) : kReplyTooLarge);
  }
  return replies;
}

}  // namespace flotilla::kv::redis
