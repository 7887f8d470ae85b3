// Decides which slots a command on keys goes to, and whether this node takes it.
#ifndef FLOTILLA_SERVER_CORE_REDIS_SLOT_ROUTING_H_
#define FLOTILLA_SERVER_CORE_REDIS_SLOT_ROUTING_H_

#include <optional>
#include <vector>

#include "server/core/redis/service.h"

namespace flotilla::server::redis {

// A command, or what it asks of one slot.
struct Part {
  sharding::Slot slot;
  Words words;
  // For a divided command, the positions that this part's keys had among all its keys.
  std::vector<size_t> places;
};

// Precondition: the command lacks no value.
std::vector<Part> Divide(const kv::redis::Command& command, Words words);
// Fills `parts`, or returns the error or redirection that answers the command.
std::optional<Reply> Route(const Client& client, const kv::redis::Command& command, Words words,
                           std::vector<Part>& parts);
// Returns MOVED if the client has asked for that, and another node leads the slot.
std::optional<Reply> Redirection(const Client& client, sharding::Slot slot, bool writes);
// Makes one reply of those of the parts.
Reply Merge(const kv::redis::Command& command, const std::vector<Part>& parts,
            std::vector<Reply> replies);
// Like ToReply, but a cluster below version 3 answers CROSSSLOT, as its release does.
Reply ErrorAcrossSlots(const node::Error& error);

// Returns the memory that they take.
size_t BytesOf(const Words& words);

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_SLOT_ROUTING_H_
