// Corrects the shard map after a shard has given up a part of its history (decision 55). Merging
// keeps the newest claim for ever, but a lost split, change of members or term is newer than the
// truth. So a leader's claim that the map has not accepted for several seconds replaces what the
// map has. A wrong correction lasts only until the next report of a newer claim.
#ifndef FLOTILLA_NODE_PLACEMENT_MAP_CORRECTOR_H_
#define FLOTILLA_NODE_PLACEMENT_MAP_CORRECTOR_H_

#include <map>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "base/logger.h"
#include "kv/metadata/metadata.h"
#include "sharding/shard_map.h"

namespace flotilla::node {

class MapCorrector {
 public:
  // `claims` are those of the latest reports of all live nodes, after they have been merged into
  // `map`. Returns one correction if any is due. Slots that two leaders claim are left alone.
  std::optional<kv::MetadataChange> Check(const sharding::ShardMap& map,
                                          std::vector<sharding::ShardClaim> claims, MonoTime now,
                                          Logger& logger);

 private:
  std::map<ShardId, MonoTime> disputed_since_;
  MonoTime warned_at_{};
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PLACEMENT_MAP_CORRECTOR_H_
