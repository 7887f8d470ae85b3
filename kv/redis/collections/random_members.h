// SRANDMEMBER, ZRANDMEMBER and HRANDFIELD.
#ifndef FLOTILLA_KV_REDIS_COLLECTIONS_RANDOM_MEMBERS_H_
#define FLOTILLA_KV_REDIS_COLLECTIONS_RANDOM_MEMBERS_H_

#include <cstdint>

#include "kv/redis/commands.h"

namespace flotilla::kv::redis {

Reply DrawMembers(const Request& request);

// A shard takes its random numbers from its revision and the time, so all reads in one millisecond
// would get the same members. This turns each of the three commands into `SEEDED key ... name
// seed`.
void SeedDraws(Call& call, uint64_t seed);
Reply DrawMembersWithSeed(const Request& request);

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_COLLECTIONS_RANDOM_MEMBERS_H_
