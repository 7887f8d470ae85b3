// Decides which slots a command on keys goes to, and whether this node takes it.
#ifndef FLOTILLA_SERVER_REDIS_SLOT_ROUTING_H_
#define FLOTILLA_SERVER_REDIS_SLOT_ROUTING_H_

#include <optional>
#include <vector>

#include "server/redis/service.h"

namespace flotilla::server::redis {

inline constexpr const char* kCrossSlot =
    "-CROSSSLOT Keys in request don't hash to the same slot\r\n";

// A command, or what it asks of one slot.
struct Part {
  sharding::Slot slot;
  Words words;
  // For a divided command, the positions that this part's keys had among all its keys.
  std::vector<size_t> places;
};

// Fills `parts`, or returns the error or redirection that answers the command.
std::optional<Reply> Route(const Client& client, const kv::redis::Command& command, Words words,
                           std::vector<Part>& parts);
// Returns MOVED if the client has asked for that, and another node leads the slot.
std::optional<Reply> Redirection(const Client& client, sharding::Slot slot, bool writes);
// Makes one reply of those of the parts.
Reply Merge(const kv::redis::Command& command, const std::vector<Part>& parts,
            std::vector<Reply> replies);

// Returns the memory that they take.
size_t BytesOf(const Words& words);

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_REDIS_SLOT_ROUTING_H_
