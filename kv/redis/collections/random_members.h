// SRANDMEMBER, ZRANDMEMBER and HRANDFIELD.
#ifndef FLOTILLA_KV_REDIS_COLLECTIONS_RANDOM_MEMBERS_H_
#define FLOTILLA_KV_REDIS_COLLECTIONS_RANDOM_MEMBERS_H_

#include "kv/redis/commands.h"

namespace flotilla::kv::redis {

Reply RandomMembers(const Request& request);
Reply RandomFields(const Request& request);

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_COLLECTIONS_RANDOM_MEMBERS_H_
