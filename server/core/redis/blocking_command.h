// The words of a command that may block, and the commands without waiting that serve it. A shard
// runs BLPOP and its relatives as MULTI does: it answers nil if there is nothing to pop.
#ifndef FLOTILLA_SERVER_CORE_REDIS_BLOCKING_COMMAND_H_
#define FLOTILLA_SERVER_CORE_REDIS_BLOCKING_COMMAND_H_

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "server/core/redis/vocabulary.h"

namespace flotilla::server::redis {

class BlockingCommand {
 public:
  // False also for invalid arguments, which the shard reports as those of any command.
  static bool MayBlock(const kv::redis::Command& command, const Words& words);
  // Precondition: MayBlock.
  explicit BlockingCommand(Words words);

  const kv::redis::Command& definition() const { return definition_; }
  const Words& words() const { return words_; }
  kv::ValueType type() const;
  // The keys that it waits for, in the order of their priority.
  std::span<const std::string> keys() const;
  std::optional<Duration> timeout() const;

  // The read of one key: its length, or for XREAD its entries.
  Words ReadOf(size_t key) const;
  // For XREAD: makes its reply of those of the reads, unless they have found nothing. It also
  // replaces each `$` with the id that was read.
  std::optional<Reply> TakeEntries(const std::vector<Reply>& replies, bool resp3);
  // The same pop or move, from only one key.
  Words PopFrom(size_t key) const;
  // The command that puts back what a pop has returned. A move needs none.
  std::optional<Words> PushBack(std::string_view reply) const;

 private:
  bool IsMove() const { return definition_.keys == kv::redis::Keys::kFirstTwo; }
  bool CountsKeys() const { return definition_.keys == kv::redis::Keys::kCountedAfterTimeout; }

  Words words_;
  const kv::redis::Command& definition_;
  const kv::redis::KeyIndexes indexes_;
};

// For a list or a sorted set.
Words LengthCommand(kv::ValueType type, const std::string& key);
// Returns 0 for an error.
size_t LengthIn(std::string_view reply);
bool IsNil(std::string_view reply);

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_BLOCKING_COMMAND_H_
