#include "node/peer/address_codec.h"

#include "base/field_codec.h"
#include "base/status_macros.h"

namespace flotilla::node {

namespace {

constexpr RecordFormat kHelloFormat{'H', 2, "peer hello"};

void HelloFields(auto& hello, auto& codec) {
  codec.Truncated(hello.protocol_oldest);
  codec.Truncated(hello.protocol_newest);
  codec(hello.self, hello.cluster);
  codec.Truncated(hello.initial_nodes);
  codec(hello.plan);
  codec.AtMost(kMaxListedNodes, hello.join);
  codec.AtMost(kMaxListedNodes, hello.initial_members);
  codec.AtMost(kMaxListedNodes, hello.others);
  if (!codec.Since(2)) return;
  codec(hello.progress);
  codec.AtMost(kMaxListedNodes, hello.witnessed);
}

}  // namespace

std::string EncodeHello(const Hello& hello) {
  const uint8_t version = hello.progress.spans.empty() ? 1 : 2;
  return kHelloFormat.Write(version, [&](FieldWriter& codec) { HelloFields(hello, codec); });
}

absl::StatusOr<Hello> DecodeHello(std::string_view bytes) {
  Hello hello;
  FLOTILLA_RETURN_IF_ERROR(
      kHelloFormat.Read(bytes, [&](FieldReader& codec) { HelloFields(hello, codec); }));
  return hello;
}

}  // namespace flotilla::node
