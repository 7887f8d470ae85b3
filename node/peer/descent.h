// Which replicas a replica's rows were copied from (decision 30). A copy has all the damage of its
// source, so the two are one witness until a comparison has found the whole shard to agree.
#ifndef FLOTILLA_NODE_PEER_DESCENT_H_
#define FLOTILLA_NODE_PEER_DESCENT_H_

#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "base/coding.h"
#include "base/ids.h"

namespace flotilla::node {

// The source of the snapshot that a replica has installed, that source's source, and so on. The
// child of a split keeps its parent's replica ids, so these hold for it too.
//
// nullopt: unknown, so the replica may be a copy of any other. That is always so before
// kv::kVersionWithDescent, which keeps the formats below from older builds.
using Ancestors = std::optional<std::set<ReplicaId>>;

struct Descent {
  Ancestors ancestors{};
  // The replica has had its state since this index, or for longer.
  LogIndex copied_at{};

  // Of a founder, and of a replica that has agreed with all others since it was copied.
  static Descent Independent() { return {.ancestors = std::set<ReplicaId>()}; }
  friend bool operator==(const Descent&, const Descent&) = default;
};

// The ancestors of a copy of `source`, which has `of_source`. A long chain becomes unknown.
Ancestors AncestorsOfCopy(ReplicaId source, Ancestors of_source);

void PutAncestors(std::string& out, const std::set<ReplicaId>& ancestors);
// Malformed bytes make `in` fail.
std::set<ReplicaId> TakeAncestors(Decoder& in);

// For the log. An unknown descent is empty.
std::string EncodeDescent(const Descent& descent);
// Bytes that it cannot read give an unknown descent. `log_begins` is the index behind which the
// replica's log begins; no snapshot was installed later.
Descent DecodeDescent(std::string_view bytes, LogIndex log_begins);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PEER_DESCENT_H_
