#include "node/peer/descent.h"

#include <cstdint>
#include <utility>

namespace flotilla::node {

namespace {

constexpr uint8_t kDescentKind = 0x65;
// A shard that is never compared would collect ancestors for ever.
constexpr size_t kAncestorsMax = 64;

}  // namespace

Ancestors AncestorsOfCopy(ReplicaId source, Ancestors of_source) {
  if (!of_source.has_value() || of_source->size() >= kAncestorsMax) return std::nullopt;
  of_source->insert(source);
  return of_source;
}

void PutAncestors(std::string& out, const std::set<ReplicaId>& ancestors) {
  PutVarint(out, ancestors.size());
  for (const ReplicaId ancestor : ancestors) PutVarint(out, ancestor.value());
}

std::set<ReplicaId> TakeAncestors(Decoder& in) {
  const uint64_t count = in.Varint();
  if (count > kAncestorsMax) in.Fail();
  std::set<ReplicaId> ancestors;
  for (uint64_t i = 0; i < count && in.ok(); ++i) ancestors.insert(ReplicaId(in.Varint()));
  return ancestors;
}

std::string EncodeDescent(const Descent& descent) {
  std::string out;
  if (!descent.ancestors.has_value()) return out;
  PutFormatHeader(out, kDescentKind, 1);
  PutVarint(out, descent.copied_at.value());
  PutAncestors(out, *descent.ancestors);
  return out;
}

Descent DecodeDescent(std::string_view bytes, LogIndex log_begins) {
  Decoder in(bytes);
  if (ReadFormatHeader(in, kDescentKind, 1, "descent").ok()) {
    const LogIndex copied_at(in.Varint());
    std::set<ReplicaId> ancestors = TakeAncestors(in);
    if (in.ok() && in.done()) return {.ancestors = std::move(ancestors), .copied_at = copied_at};
  }
  return {.copied_at = log_begins};
}

}  // namespace flotilla::node
