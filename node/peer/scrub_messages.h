// What the members of a shard and its leader tell each other while their rows are compared
// (node/scrub/scrubber.h). Either message may be lost or come twice.
#ifndef FLOTILLA_NODE_PEER_SCRUB_MESSAGES_H_
#define FLOTILLA_NODE_PEER_SCRUB_MESSAGES_H_

#include <cstdint>
#include <string>

#include "base/coding.h"
#include "base/ids.h"
#include "kv/rows/digest.h"
#include "node/peer/descent.h"
#include "raft/types.h"

namespace flotilla::node {

// A member's digest of the page that the entry at `index` has named, as of that entry.
struct DigestReport {
  ShardId group;
  raft::Member from;
  LogIndex index;
  kv::PageDigest digest;
  Ancestors ancestors{};  // of the rows that were digested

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
  // The index of the first page of the pass behind the verdict, from kv::kVersionWithDescent on.
  // With kAgreed, all members have agreed in that pass. With kOutvoted, the leader has counted
  // copies once. It is none in all other verdicts.
  LogIndex pass_began{};

  friend bool operator==(const ScrubVerdict&, const ScrubVerdict&) = default;
};

// These leave out `ancestors` and `pass_began`, which only the newer kinds of items have.
void PutDigestReport(std::string& out, const DigestReport& report);
void PutScrubVerdict(std::string& out, const ScrubVerdict& verdict);
// Malformed bytes make `in` fail.
DigestReport TakeDigestReport(Decoder& in);
ScrubVerdict TakeScrubVerdict(Decoder& in);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PEER_SCRUB_MESSAGES_H_
