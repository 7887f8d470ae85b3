// Divides a batch of gets that spans several shards into one batch per shard, and merges the
// replies. Keys of one shard are read from one state. Across shards, only the freshness guarantee
// is shared.
#ifndef FLOTILLA_NODE_REQUESTS_DIVIDED_GET_H_
#define FLOTILLA_NODE_REQUESTS_DIVIDED_GET_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "node/requests/pending_request.h"

namespace flotilla::node {

// Places of keys in a batch.
using KeyPlaces = std::vector<size_t>;

// `parts` names every key of the batch once. The caller is answered when all parts are, or when one
// of them has failed; with an error also when all rows together have more than `max_bytes`.
std::vector<PendingRead> DivideGet(PendingRead batch, const std::vector<KeyPlaces>& parts,
                                   uint64_t max_bytes);

// Divides the keys in two by slot, for a batch that was refused although this node maps it to one
// shard. The halves may be divided again. Returns one part if all keys share a slot.
std::vector<KeyPlaces> HalvesBySlot(const std::vector<std::string>& keys);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REQUESTS_DIVIDED_GET_H_
