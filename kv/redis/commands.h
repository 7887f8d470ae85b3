// The Redis commands that a shard runs, with the replies of Redis 7.0.
//
// The log holds their words. So what a command does is part of the log's format, and a change of it
// needs a new kind of operation (decision 26).
#ifndef FLOTILLA_KV_REDIS_COMMANDS_H_
#define FLOTILLA_KV_REDIS_COMMANDS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "kv/commands/definition.h"
#include "kv/commands/redis_call.h"
#include "kv/redis/key_indexes.h"
#include "kv/redis/reply.h"
#include "kv/redis/store.h"

namespace flotilla::kv::redis {

struct Request {
  const Words& words;
  Store& store;
  bool resp3;
  // Set in a script. A command that would do something else if it ran again, such as SPOP, leaves
  // here the command that the script commits in its place.
  Words* effect = nullptr;

  const std::string& name() const { return words[0]; }
  const std::string& key() const { return words[1]; }
};

enum Trait : uint16_t {
  kReads = 0,
  kWrites = 1 << 0,
  kGrows = 1 << 1 | kWrites,       // a full disk refuses it
  kWalks = 1 << 2,                 // its cost grows with the size of its key's data
  kDivides = 1 << 3,               // it can run in each of its slots separately
  kBlind = 1 << 4,                 // it needs no right to read its keys
  kSetsExpiry = 1 << 5 | kWrites,  // a full disk refuses it if the key would live longer
  kBlocks = 1 << 6,           // outside MULTI and scripts, the node waits while it finds nothing
  kEnqueues = 1 << 7,         // in a pipeline it waits for the earlier writes to other slots
  kSinceVersion4 = 1 << 8,    // it needs cluster version 4; AllCommands marks most such commands
  kMoves = 1 << 9 | kWrites,  // it pushes to its second key what it pops from its first
};

// Counts the name too. A negative arity is a minimum.
inline bool FitsArity(int arity, size_t words) {
  return arity < 0 ? words >= static_cast<size_t>(-arity) : words == static_cast<size_t>(arity);
}

struct Command {
  std::string_view name;
  int arity;
  Reply (*run)(const Request& request);
  int traits = kReads;
  Keys keys = Keys::kFirst;

  bool Takes(size_t words) const { return FitsArity(arity, words); }
  bool Has(Trait trait) const { return (traits & trait) == trait; }
  // Whether the last key of an MSET lacks its value. Redis notices that only when the command runs.
  bool LacksValue(const Words& words) const {
    return keys == Keys::kPairs && words.size() % 2 == 0;
  }
  // Precondition for these: Takes(words.size()).
  KeyIndexes KeysIn(const Words& words) const { return FindKeys(keys, words); }
  const std::string& RoutingKey(const Words& words) const { return words[KeysIn(words).first]; }
  bool SpansSlots(const Words& words) const;
  void ListKeys(const Words& words, KeyVisitor use) const;
};

std::span<const Command> StringCommands();
std::span<const Command> KeyCommands();
std::span<const Command> HashCommands();
std::span<const Command> BitCommands();
std::span<const Command> ListCommands();
std::span<const Command> SetCommands();
std::span<const Command> SortedSetCommands();
std::span<const Command> StreamCommands();
std::span<const Command> SortCommands();
// The commands of all those tables.
std::span<const Command> AllCommands();
// `LIFETIME key left-ms end-unix-ms` carries a TTL to another slot. No client can send it, because
// the names of their commands are put into lower case.
const Command& LifetimeCommand();
// Returns null for an unknown name.
const Command* FindCommand(std::string_view name);
bool AnyHas(const Call& call, Trait trait);

// Runs a valid call, and stops early once it has handled `most_bytes`. Returns nullopt if a watched
// key has changed.
std::optional<std::vector<Reply>> Run(const Call& call, Store& store,
                                      uint64_t most_bytes = kHandledBytesMax);

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_COMMANDS_H_
