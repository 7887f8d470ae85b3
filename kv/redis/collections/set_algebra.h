// Unions, intersections and differences of sets and sorted sets.
#ifndef FLOTILLA_KV_REDIS_COLLECTIONS_SET_ALGEBRA_H_
#define FLOTILLA_KV_REDIS_COLLECTIONS_SET_ALGEBRA_H_

#include "kv/redis/commands.h"

namespace flotilla::kv::redis {

// Runs SUNION, SINTER, SDIFF, ZUNION, ZINTER or ZDIFF, also with the suffix STORE or CARD.
Reply CombineSets(const Request& request);

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_COLLECTIONS_SET_ALGEBRA_H_
