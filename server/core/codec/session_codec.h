// Session tokens as clients see them, before sealing. A shard registers any cluster-wide token that
// looks new, so such a token carries its cluster's id and a checksum.
#ifndef FLOTILLA_SERVER_CORE_CODEC_SESSION_CODEC_H_
#define FLOTILLA_SERVER_CORE_CODEC_SESSION_CODEC_H_

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "base/ids.h"
#include "kv/command.h"

namespace flotilla::server {

// `token` is the result of a kv::OpenSession with `all_shards`.
std::string EncodeClusterWideToken(ClusterId cluster, std::string_view token);

// Decodes either kind of token, and sets `cluster` for a cluster-wide one. Fails with
// kInvalidArgument.
absl::StatusOr<kv::SessionToken> DecodeClientToken(std::string_view bytes, ClusterId& cluster);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_CODEC_SESSION_CODEC_H_
