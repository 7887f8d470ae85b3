// What the members of a shard and its leader tell each other while their rows are compared
// (node/scrub/scrubber.h). Either message may be lost or come twice.
#ifndef FLOTILLA_NODE_PEER_SCRUB_MESSAGES_H_
#define FLOTILLA_NODE_PEER_SCRUB_MESSAGES_H_

#include <cstdint>
#include <string>

#include "base/coding.h"
#include "base/ids.h"
#include "kv/rows/digest.h"
#include "raft/types.h"

namespace flotilla::node {

// A member's digest of the page that the entry at `index` has named, as of that entry.
struct DigestReport {
  ShardId group;
  raft::Member from;
  LogIndex index;
  kv::PageDigest digest;

  friend bool operator==(const DigestReport&, const DigestReport&) = default;
};

// The leader of `term` tells a member where the comparison stands.
struct ScrubVerdict {
  enum class Kind : uint8_t {
    kAgreed = 1,       // no difference is known
    kDivergent = 2,    // a difference is unresolved
    kOutvoted = 3,     // this member differs from a majority, and must be replaced
    kUndecidable = 4,  // a difference is unresolved, and a majority proves nothing
  };
  ShardId group;
  raft::Member to;
  Term term;
  Kind kind = Kind::kAgreed;

  friend bool operator==(const ScrubVerdict&, const ScrubVerdict&) = default;
};

void PutDigestReport(std::string& out, const DigestReport& report);
void PutScrubVerdict(std::string& out, const ScrubVerdict& verdict);
// Malformed bytes make `in` fail.
DigestReport TakeDigestReport(Decoder& in);
ScrubVerdict TakeScrubVerdict(Decoder& in);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PEER_SCRUB_MESSAGES_H_
