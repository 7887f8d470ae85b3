// Runs commands on copies of keys, and records the commands that have the same effect in the
// shards. Each of those stays within one slot, and depends only on the keys' versions and the given
// time.
#ifndef FLOTILLA_SERVER_CORE_SCRIPTS_EFFECTS_H_
#define FLOTILLA_SERVER_CORE_SCRIPTS_EFFECTS_H_

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "kv/redis/commands.h"
#include "kv/redis/key_copies.h"
#include "server/core/codec/shared_limits.h"

namespace flotilla::server::scripts {

class Effects {
 public:
  Effects(kv::redis::KeyCopies& copies, const SharedLimits& limits, size_t max_bytes)
      : copies_(copies), limits_(limits), max_bytes_(max_bytes) {}

  // Precondition: command.Takes(words.size()).
  kv::redis::Reply Run(const kv::redis::Command& command, kv::redis::Words words, bool resp3);

  // Whether a reply or an effect may depend on the remaining TTL of a key.
  bool has_read_ttl() const { return has_read_ttl_; }
  // Whether a value or a collection has been written again in another slot.
  bool has_rewritten() const { return has_rewritten_; }
  size_t size() const { return commands_.size(); }
  // The memory of the recorded commands.
  size_t bytes() const { return bytes_; }
  // If so, some commands may be missing.
  bool is_too_large() const { return request_bytes_ > max_bytes_; }
  std::vector<kv::redis::Words> TakeFirst(size_t count) && {
    commands_.resize(count);
    return std::move(commands_);
  }

 private:
  void Record(kv::redis::Words words);
  void RecordAcrossSlots(const kv::redis::Command& command, kv::redis::Words words,
                         const kv::redis::Reply& reply);
  void RecordContents(const std::string& key);

  kv::redis::KeyCopies& copies_;
  const SharedLimits& limits_;
  const size_t max_bytes_;
  std::vector<kv::redis::Words> commands_;
  size_t bytes_ = 0;
  size_t request_bytes_ = 0;
  bool has_read_ttl_ = false;
  bool has_rewritten_ = false;
};

}  // namespace flotilla::server::scripts

#endif  // FLOTILLA_SERVER_CORE_SCRIPTS_EFFECTS_H_
