// Decides which slots a command on keys goes to, and whether this node takes it.
#ifndef FLOTILLA_SERVER_CORE_REDIS_SLOT_ROUTING_H_
#define FLOTILLA_SERVER_CORE_REDIS_SLOT_ROUTING_H_

#include <optional>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "server/core/redis/service.h"

namespace flotilla::server::redis {

// A command, or what it asks of one slot.
struct Part {
  sharding::Slot slot;
  Words words;
  // For a divided command, the positions that this part's keys had among all its keys.
  std::vector<size_t> places;
};

// Most commands have one part. With thousands under way, each allocation costs a cache miss.
using Parts = absl::InlinedVector<Part, 1>;
using PartReplies = absl::InlinedVector<Reply, 1>;

// Precondition: the command lacks no value.
Parts Divide(const kv::redis::Command& command, Words words);
// Returns NOPERM if the user lacks a permission for the command.
std::optional<Reply> RefuseForbidden(const Client& client, const kv::redis::Command& command,
                                     const Words& words);
// Fills `parts`, or returns the error or redirection that answers the command.
std::optional<Reply> Route(const Client& client, const kv::redis::Command& command, Words words,
                           Parts& parts);
// Returns MOVED if the client has asked for that, and another node leads the slot.
std::optional<Reply> Redirection(const Client& client, sharding::Slot slot, bool writes);
// Makes one reply of those of the parts.
Reply Merge(const kv::redis::Command& command, const Parts& parts, PartReplies replies);
// Returns the error of a write, also if the shard has refused it.
node::Error ErrorOf(const node::WriteReply& reply);
// Like ToReply, but a cluster below version 3 answers CROSSSLOT, as its release does.
Reply ErrorAcrossSlots(const node::Error& error);

// Returns the memory that they take.
size_t BytesOf(const Words& words);

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_SLOT_ROUTING_H_
