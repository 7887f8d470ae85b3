// Which cluster version a request needs (docs/upgrades.md). A cluster writes only the formats of
// its version, so that nodes of the release before can still read everything.
#ifndef FLOTILLA_KV_CLUSTER_VERSION_H_
#define FLOTILLA_KV_CLUSTER_VERSION_H_

#include <cstdint>
#include <string_view>

namespace flotilla::kv {

struct ReadRequest;

// The newest version that this build supports. It supports all from 1 on.
inline constexpr uint32_t kNewestClusterVersion = 2;

// Takes an encoded command. A kind of operation that no release has had needs the newest version.
uint32_t VersionNeededBy(std::string_view command);
uint32_t VersionNeededBy(const ReadRequest& read);

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_CLUSTER_VERSION_H_
