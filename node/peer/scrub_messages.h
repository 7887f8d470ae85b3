// What the members of a shard and its leader tell each other while their rows are compared
// (node/scrub/scrubber.h). Either message may be lost or come twice.
#ifndef FLOTILLA_NODE_PEER_SCRUB_MESSAGES_H_
#define FLOTILLA_NODE_PEER_SCRUB_MESSAGES_H_

#include <cstdint>

#include "base/ids.h"
#include "kv/rows/digest.h"
#include "node/peer/copy_history.h"
#include "raft/types.h"

namespace flotilla::node {

// A member's digest of the page that the entry at `index` has named, as of that entry.
struct DigestReport {
  ShardId group;
  raft::Member from;
  LogIndex index;
  kv::PageDigest digest;
  Ancestors ancestors{};  // of the rows that were digested

  static constexpr uint8_t kPlain = 23;
  static constexpr uint8_t kWithAncestors = 31;
  static constexpr uint8_t kTags[] = {kPlain, kWithAncestors};
  uint8_t tag() const { return ancestors.has_value() ? kWithAncestors : kPlain; }
  static void Fields(auto& self, auto& codec) {
    codec(self.group, self.from, self.index, self.digest.hash, self.digest.next);
    if (codec.Has(kWithAncestors)) AncestorsFields(self.ancestors, codec);
  }
  friend bool operator==(const DigestReport&, const DigestReport&) = default;
};

// The leader of `term` tells a member where the comparison stands.
struct ScrubVerdict {
  enum class Kind : uint8_t {
    kAgreed = 1,       // no difference is known
    kDivergent = 2,    // a difference is unresolved
    kOutvoted = 3,     // this member differs from a majority, and must be replaced
    kUndecidable = 4,  // as kDivergent, and release 0.2.0 then outvotes nobody
  };
  ShardId group;
  raft::Member to;
  Term term;
  Kind kind = Kind::kAgreed;
  // The index of the first page of the pass behind the verdict, from kv::kVersionWithCopyHistory
  // on. With kAgreed, all members have agreed in that pass. With kOutvoted, the leader has counted
  // copies once. It is none in all other verdicts.
  LogIndex pass_began{};

  static constexpr uint8_t kPlain = 24;
  static constexpr uint8_t kOfPass = 32;
  static constexpr uint8_t kTags[] = {kPlain, kOfPass};
  uint8_t tag() const { return !pass_began.is_none() ? kOfPass : kPlain; }
  static void Fields(auto& self, auto& codec) {
    codec(self.group, self.to, self.term, self.kind);
    codec.Require(self.kind >= Kind::kAgreed && self.kind <= Kind::kUndecidable);
    if (codec.Has(kOfPass)) codec(self.pass_began);
  }
  friend bool operator==(const ScrubVerdict&, const ScrubVerdict&) = default;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PEER_SCRUB_MESSAGES_H_
