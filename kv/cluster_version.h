// Which cluster version a request needs (docs/upgrades.md). A cluster writes only the formats of
// its version, so that nodes of the release before can still read everything.
#ifndef FLOTILLA_KV_CLUSTER_VERSION_H_
#define FLOTILLA_KV_CLUSTER_VERSION_H_

#include <cstdint>
#include <string_view>

namespace flotilla::kv {

struct ReadRequest;

// The newest version that this build supports. It supports all from 1 on.
inline constexpr uint32_t kNewestClusterVersion = 5;

// The first version with each of the formats that a node writes without a request.
inline constexpr uint32_t kVersionWithIndexRecord = 2;
inline constexpr uint32_t kVersionWithElapsedTime = 2;
inline constexpr uint32_t kVersionWithRedisAddress = 2;
inline constexpr uint32_t kVersionWithScrubbing = 2;
inline constexpr uint32_t kVersionWithCopyHistory = 3;
inline constexpr uint32_t kVersionWithNodesDigest = 3;
inline constexpr uint32_t kVersionWithMajorityTime = 3;
inline constexpr uint32_t kVersionWithBlindPuts = 3;
inline constexpr uint32_t kVersionWithRedisClusterAddress = 3;
inline constexpr uint32_t kVersionWithClusterSettings = 3;
inline constexpr uint32_t kVersionWithHosts = 3;
inline constexpr uint32_t kVersionWithPreparedRemovals = 4;
inline constexpr uint32_t kVersionWithRecordedIntents = 4;
inline constexpr uint32_t kVersionWithKeepTtlLeases = 4;
inline constexpr uint32_t kVersionWithDiskReports = 4;
inline constexpr uint32_t kVersionWithLargerMetadata = 4;
inline constexpr uint32_t kVersionWithRelays = 4;
inline constexpr uint32_t kVersionWithSavedViews = 4;
inline constexpr uint32_t kVersionWithReapingPastLocks = 4;
inline constexpr uint32_t kVersionWithFairShares = 4;
inline constexpr uint32_t kVersionWithLeaseIndex = 4;
inline constexpr uint32_t kVersionWithClockForIntents = 4;
inline constexpr uint32_t kVersionWithWriteLimits = 4;
inline constexpr uint32_t kVersionWithSharedCommits = 4;
inline constexpr uint32_t kVersionWithGrowingShards = 4;
inline constexpr uint32_t kVersionWithClusterSessions = 4;
inline constexpr uint32_t kVersionWithChannels = 4;
inline constexpr uint32_t kVersionWithCollections = 4;
inline constexpr uint32_t kVersionWithDatabases = 4;
inline constexpr uint32_t kVersionWithRequiredReplies = 4;
inline constexpr uint32_t kVersionWithDigestBounds = 4;
inline constexpr uint32_t kVersionWithLinkChecks = 5;
inline constexpr uint32_t kVersionWithCommandChecks = 5;
inline constexpr uint32_t kVersionWithSpaceReports = 5;
inline constexpr uint32_t kVersionWithRememberedPeers = 5;
inline constexpr uint32_t kVersionWithKeptReplicas = 5;
inline constexpr uint32_t kVersionWithRepairInPlace = 5;
inline constexpr uint32_t kVersionWithLargeTxns = 5;
inline constexpr uint32_t kVersionWithKeptSubscribers = 5;

// Return the lowest version, not below `at_least`, that supports the command or the read. A kind
// that no release has had needs the newest version. A command is decoded beyond its head only if
// its contents could raise the answer.
uint32_t VersionNeededBy(std::string_view command, uint32_t at_least = 1);
uint32_t VersionNeededBy(const ReadRequest& read, uint32_t at_least = 1);

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_CLUSTER_VERSION_H_
