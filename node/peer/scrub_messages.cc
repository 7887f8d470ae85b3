#include "node/peer/scrub_messages.h"

namespace flotilla::node {

void PutDigestReport(std::string& out, const DigestReport& report) {
  PutVarint(out, report.group.value());
  PutVarint(out, report.from.node.value());
  PutVarint(out, report.from.replica.value());
  PutVarint(out, report.index.value());
  PutString(out, report.digest.hash);
  PutString(out, report.digest.next);
}

DigestReport TakeDigestReport(Decoder& in) {
  return {.group = ShardId(in.Varint()),
          .from = {.node = NodeId(in.Varint()), .replica = ReplicaId(in.Varint())},
          .index = LogIndex(in.Varint()),
          .digest = {.hash = std::string(in.String()), .next = std::string(in.String())}};
}

void PutScrubVerdict(std::string& out, const ScrubVerdict& verdict) {
  PutVarint(out, verdict.group.value());
  PutVarint(out, verdict.to.node.value());
  PutVarint(out, verdict.to.replica.value());
  PutVarint(out, verdict.term.value());
  PutFixed8(out, static_cast<uint8_t>(verdict.kind));
}

ScrubVerdict TakeScrubVerdict(Decoder& in) {
  using Kind = ScrubVerdict::Kind;
  const ScrubVerdict verdict{.group = ShardId(in.Varint()),
                             .to = {.node = NodeId(in.Varint()), .replica = ReplicaId(in.Varint())},
                             .term = Term(in.Varint()),
                             .kind = static_cast<Kind>(in.Fixed8())};
  if (verdict.kind < Kind::kAgreed || verdict.kind > Kind::kUndecidable) in.Fail();
  return verdict;
}

}  // namespace flotilla::node
