// Hellos to bytes and back.
#ifndef FLOTILLA_NODE_PEER_ADDRESS_CODEC_H_
#define FLOTILLA_NODE_PEER_ADDRESS_CODEC_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "node/api/peer_transport.h"

namespace flotilla::node {

// More than any cluster has. A Hello or IDENTITY with a longer list is damaged.
inline constexpr uint64_t kMaxListedNodes = 10'000;

std::string EncodeHello(const Hello& hello);
absl::StatusOr<Hello> DecodeHello(std::string_view bytes);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PEER_ADDRESS_CODEC_H_
