// Tells whether Redis commands bring the expiry of keys forward. A full disk takes those, because
// they free space, and refuses the ones that keep keys for longer. The answer only decides whether
// a call enters the log, so it may rest on a state that has changed by then.
#ifndef FLOTILLA_KV_REDIS_SHORTENING_H_
#define FLOTILLA_KV_REDIS_SHORTENING_H_

#include <cstdint>
#include <optional>
#include <span>

#include "kv/commands/redis_call.h"
#include "kv/redis/reply.h"

namespace flotilla::kv::redis {

// Asks about the keys whose expiry the call sets, and repeats its reads. It may have no commands.
ReadCall ReadOfExpiries(const Call& call, uint64_t unix_ms);

// A new expiry is stored with the key's value, and the reply to a read in the session. Returns how
// many bytes of values the call writes again, or nullopt if it lengthens a key's life. `replies`
// answer ReadOfExpiries.
std::optional<uint64_t> BytesToShorten(const Call& call, std::span<const Reply> replies,
                                       uint64_t unix_ms);

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_SHORTENING_H_
