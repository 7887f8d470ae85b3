// The settings that belong to a whole cluster. The metadata shard stores them, and an operator can
// change them while the cluster serves
// (docs/decisions/0042-cluster-settings-and-automatic-splits.md).
#ifndef FLOTILLA_SHARDING_CLUSTER_SETTINGS_H_
#define FLOTILLA_SHARDING_CLUSTER_SETTINGS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

// Calls X(field, kind, option, help) for each setting, in the order in which the CLI shows them.
// The field has the same name in ClusterSettings, in the public struct and in the protobuf message.
// Only a macro can name that message's accessors.
#define FLOTILLA_CLUSTER_SETTINGS(X)                                                          \
  X(replicas, number, "replicas", "The number of replicas of each shard, from 1 to 9")        \
  X(leader_zone, zone, "leader-zone",                                                         \
    "Keep the leaders of all shards in this zone; '' means any zone")                         \
  X(max_key_bytes, size, "max-key-size", "Raise the limit for a key, up to 4KiB")             \
  X(max_value_bytes, size, "max-value-size", "Raise the limit for a value, up to 8MiB")       \
  X(max_command_bytes, size, "max-command-size",                                              \
    "Raise the limit for a write with all its values, up to 8MiB")                            \
  X(split_bytes, size, "split-size", "Split shards that are larger than this; 0 disables it") \
  X(split_load, number, "split-load",                                                         \
    "Split hot shards above this many requests per second; 0 disables it")                    \
  X(min_shards_per_node, number, "min-shards-per-node",                                       \
    "Split shards until there are this many for each node")                                   \
  X(max_shards_per_node, number, "max-shards-per-node",                                       \
    "Stop splitting by load at this many shards for each node; 0 means no limit")             \
  X(max_split_bytes, size, "max-split-size",                                                  \
    "Let the split size grow up to this as nodes get more replicas; 0 keeps it fixed")        \
  X(keep_subscribers, flag, "keep-subscribers",                                               \
    "When a node fails, disconnect the subscribers of others only if they have missed a message")

namespace flotilla::sharding {

// More replicas would only make every write slower.
inline constexpr uint64_t kMaxReplicas = 9;
// The formats' hard caps, which no setting can raise. A command, batched with other messages, must
// fit into a message between peers.
inline constexpr uint64_t kMaxKeyBytes = 4 << 10;
inline constexpr uint64_t kMaxValueBytes = 8 << 20;
inline constexpr uint64_t kMaxCommandBytes = 8 << 20;

// The defaults are those of a cluster that has stored no settings, as after an upgrade.
struct ClusterSettings {
  // Where these four are 0, the values from the cluster's bootstrap apply.
  uint64_t replicas = 0;
  uint64_t max_key_bytes = 0;
  uint64_t max_value_bytes = 0;
  uint64_t max_command_bytes = 0;

  // Shards are led from this zone while it has a working node. Empty: from any zone.
  std::string leader_zone{};

  // As in PlannerOptions. 0 turns each of them off.
  uint64_t split_bytes = 0;
  uint64_t split_load = 0;
  uint64_t min_shards_per_node = 0;
  uint64_t max_shards_per_node = 0;
  uint64_t max_split_bytes = 0;

  // Subscribers stay connected when it is unknown whether a failed node had a message for them.
  bool keep_subscribers = false;

  static void Fields(auto& self, auto& codec) {
    codec(self.replicas, self.max_key_bytes, self.max_value_bytes, self.max_command_bytes,
          self.leader_zone, self.split_bytes, self.split_load, self.min_shards_per_node,
          self.max_shards_per_node);
    if (codec.Since(2)) codec(self.max_split_bytes);
    if (codec.Since(3)) codec(self.keep_subscribers);
    codec.Require(self.replicas <= kMaxReplicas);
  }
  friend bool operator==(const ClusterSettings&, const ClusterSettings&) = default;
};

// The defaults of a new cluster that begins with these numbers of shards and nodes.
ClusterSettings SettingsOfNewCluster(uint64_t shards, uint64_t nodes);

// New values for some of the settings.
struct SettingsChange {
#define FLOTILLA_SETTING(field, kind, option, help) \
  std::optional<decltype(ClusterSettings::field)> field{};
  FLOTILLA_CLUSTER_SETTINGS(FLOTILLA_SETTING)
#undef FLOTILLA_SETTING

  bool empty() const { return *this == SettingsChange(); }
  // kInvalidArgument: a value is out of range, or would lower one of the size limits `in_effect`.
  absl::Status Check(const ClusterSettings& in_effect) const;
  ClusterSettings AppliedTo(ClusterSettings settings) const;

  friend bool operator==(const SettingsChange&, const SettingsChange&) = default;
};

// docs/formats.md, "Directory".
std::string EncodeClusterSettings(const ClusterSettings& settings);
// kDataLoss, kUnimplemented for a newer format.
absl::StatusOr<ClusterSettings> DecodeClusterSettings(std::string_view bytes);

}  // namespace flotilla::sharding

#endif  // FLOTILLA_SHARDING_CLUSTER_SETTINGS_H_
