// Which replicas a replica's rows were copied from (decision 30). A copy has all the damage of its
// source, so the two are one witness until a comparison has found the whole shard to agree.
#ifndef FLOTILLA_NODE_PEER_COPY_HISTORY_H_
#define FLOTILLA_NODE_PEER_COPY_HISTORY_H_

#include <cstddef>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/limit.h"
#include "kv/applied_state.h"
#include "node/peer/log_history.h"

namespace flotilla::node {

// The source of the snapshot that a replica has installed, that source's source, and so on. The
// child of a split keeps its parent's replica ids, so these hold for it too.
//
// nullopt: unknown, so the replica may be a copy of any other. That is always so before
// kv::kVersionWithCopyHistory, which keeps the formats below from older builds.
using Ancestors = std::optional<std::set<ReplicaId>>;
// A shard that is never compared would collect ancestors for ever.
FLOTILLA_LIMIT(size_t, kAncestorsMax, 64, 2);

struct CopyHistory {
  Ancestors ancestors{};
  // The replica has had its state since this index, or for longer.
  LogIndex copied_at{};
  // The history of the entries in the replica's state and in its log.
  LogHistory log{};
  // The splits that made this shard. The state has them too, but may be too damaged to open. They
  // are stored only if `log` is not empty.
  std::vector<kv::ShardOrigin> origins{};

  // Of an initial node, and of a replica that has agreed with all others since it was copied.
  static CopyHistory Independent() { return {.ancestors = std::set<ReplicaId>()}; }
  friend bool operator==(const CopyHistory&, const CopyHistory&) = default;
};

// The ancestors of a copy of `source`, which has `of_source`. A long chain becomes unknown.
Ancestors AncestorsOfCopy(ReplicaId source, Ancestors of_source);

// For a format whose tag implies that the ancestors are known.
void AncestorsFields(auto& ancestors, auto& codec) {
  codec.Implied(ancestors, true);
  codec.AtMost(kAncestorsMax, *ancestors);
}

// For a format that has a log's history, and ancestors that may be unknown.
void HistoryFields(auto& ancestors, auto& log, auto& codec) {
  codec.Flags(ancestors);
  if (ancestors.has_value()) codec.AtMost(kAncestorsMax, *ancestors);
  codec(log);
}

// For the log. An unknown copy history is empty.
std::string EncodeCopyHistory(const CopyHistory& copy_history);
// Bytes that it cannot read give an unknown copy history. `log_begins` is the index behind which
// the replica's log begins; no snapshot was installed later.
CopyHistory DecodeCopyHistory(std::string_view bytes, LogIndex log_begins);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PEER_COPY_HISTORY_H_
