// The commands on a range of a sorted set, which is given by ranks, scores or members.
#ifndef FLOTILLA_KV_REDIS_COLLECTIONS_SORTED_SET_RANGES_H_
#define FLOTILLA_KV_REDIS_COLLECTIONS_SORTED_SET_RANGES_H_

#include "kv/redis/commands.h"

namespace flotilla::kv::redis {

// ZRANGE, ZRANGESTORE, and the older forms such as ZREVRANGEBYSCORE.
Reply ListSortedRange(const Request& request);
// ZCOUNT and ZLEXCOUNT.
Reply CountSortedRange(const Request& request);
// ZREMRANGEBYRANK, ZREMRANGEBYSCORE and ZREMRANGEBYLEX.
Reply RemoveSortedRange(const Request& request);

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_COLLECTIONS_SORTED_SET_RANGES_H_
