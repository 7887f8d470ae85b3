// A batch of gets whose keys are of several shards: a batch for each, and one answer made of
// theirs. Keys of one shard are read in one state; what all of them have in common is only how old
// it may be.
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

// For a batch that no single shard takes although this node knows of only one: two parts by slots,
// which may be divided again. One part where all keys share a slot.
std::vector<KeyPlaces> HalvesBySlot(const std::vector<std::string>& keys);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REQUESTS_DIVIDED_GET_H_
