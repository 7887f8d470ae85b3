#include "kv/redis/commands.h"

#include <algorithm>
#include <utility>

namespace flotilla::kv::redis {

const Command* FindCommand(std::string_view name) {
  for (const std::span<const Command> table : {StringCommands(), KeyCommands(), HashCommands()}) {
    const auto found = std::ranges::find(table, name, &Command::name);
    if (found != table.end()) return &*found;
  }
  return nullptr;
}

bool AnyHas(const Call& call, Trait trait) {
  return std::ranges::any_of(call.commands, [trait](const Words& words) {
    const Command* command = words.empty() ? nullptr : FindCommand(words[0]);
    return command != nullptr && command->Has(trait);
  });
}

std::optional<std::vector<Reply>> Run(const Call& call, Store& store) {
  constexpr size_t kEnoughBytes = 1 << 20;
  constexpr uint64_t kHandledBytesMax = 64 << 20;
  for (const WatchedKey& watched : call.watched) {
    if (store.Find(watched.key).value_or(Item()).version != watched.version) return std::nullopt;
  }
  std::vector<Reply> replies;
  replies.reserve(call.commands.size());
  size_t bytes = 0;
  for (const Words& words : call.commands) {
    if (store.bytes_handled() >= kHandledBytesMax) break;
    if (bytes >= kEnoughBytes && !call.is_transaction) break;
    const Command& command = *FindCommand(words[0]);
    const bool is_in_vain = bytes > kReplyBytesMax && !command.Has(kWrites);
    Reply reply = is_in_vain ? kReplyTooLarge : command.run({words, store, call.resp3});
    bytes += reply == kReplyTooLarge ? kReplyBytesMax : reply.size();
    // A short reply, such as OK, always has room.
    const bool fits = bytes <= kReplyBytesMax || reply.size() < 100;
    replies.push_back(fits ? std::move(reply) : kReplyTooLarge);
  }
  return replies;
}

}  // namespace flotilla::kv::redis
