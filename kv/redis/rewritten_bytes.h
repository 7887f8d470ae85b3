// Tells how many stored bytes Redis commands would write again, which a nearly full disk limits. It
// takes commands that bring an expiry forward, because they free space, and refuses the ones that
// keep keys for longer. The answer only decides whether a call enters the log, so it may rest on a
// state that has changed by then.
#ifndef FLOTILLA_KV_REDIS_REWRITTEN_BYTES_H_
#define FLOTILLA_KV_REDIS_REWRITTEN_BYTES_H_

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "kv/commands/redis_call.h"
#include "kv/redis/reply.h"

namespace flotilla::kv::redis {

// Returns the commands that read, set an expiry or move an element, as one call for each slot.
std::vector<Call> RewritesBySlot(const Call& call);

// Asks about the keys whose expiry the call sets and the elements that it moves, and repeats its
// reads.
ReadCall TrialReadFor(const Call& call, uint64_t unix_ms);

// A new expiry is stored with the key's value, and the reply to a read in the session. Returns how
// many bytes of values the call writes again, or nullopt if it lengthens a key's life. `replies`
// answer TrialReadFor.
std::optional<uint64_t> BytesRewrittenBy(const Call& call, std::span<const Reply> replies,
                                         uint64_t unix_ms);

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_REWRITTEN_BYTES_H_
