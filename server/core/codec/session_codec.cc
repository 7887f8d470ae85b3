#include "server/core/codec/session_codec.h"

#include <utility>

#include "base/coding.h"
#include "base/crc32c.h"

namespace flotilla::server {
namespace {

constexpr char kClusterWideMark = 'C';

absl::Status MalformedSessionToken() {
  return absl::InvalidArgumentError(
      "the session token is malformed; use one that OpenSession has returned");
}

}  // namespace

std::string EncodeClusterWideToken(ClusterId cluster, std::string_view token) {
  std::string out(1, kClusterWideMark);
  PutFixed64(out, cluster.value());
  out.append(token);
  return WithCrc32c(std::move(out));
}

absl::StatusOr<kv::SessionToken> DecodeClientToken(std::string_view bytes, ClusterId& cluster) {
  const bool names_cluster = bytes.starts_with(kClusterWideMark);
  if (names_cluster) {
    Decoder in(WithoutCrc32c(bytes).value_or(""));
    in.Fixed8();
    cluster = ClusterId(in.Fixed64());
    if (!in.ok() || cluster.is_none()) return MalformedSessionToken();
    bytes = in.rest();
  }
  absl::StatusOr<kv::SessionToken> token = kv::DecodeSessionToken(bytes);
  if (token.ok() && token->is_cluster_wide() != names_cluster) return MalformedSessionToken();
  return token;
}

}  // namespace flotilla::server
