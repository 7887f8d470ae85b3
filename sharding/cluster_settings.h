// The settings that belong to a whole cluster. The directory stores them, and an operator can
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

  friend bool operator==(const ClusterSettings&, const ClusterSettings&) = default;
};

// The defaults of a new cluster that begins with these numbers of shards and nodes.
ClusterSettings SettingsOfNewCluster(uint64_t shards, uint64_t nodes);

// New values for some of the settings.
struct SettingsChange {
  std::optional<uint64_t> replicas{};
  std::optional<uint64_t> max_key_bytes{};
  std::optional<uint64_t> max_value_bytes{};
  std::optional<uint64_t> max_command_bytes{};
  std::optional<std::string> leader_zone{};
  std::optional<uint64_t> split_bytes{};
  std::optional<uint64_t> split_load{};
  std::optional<uint64_t> min_shards_per_node{};
  std::optional<uint64_t> max_shards_per_node{};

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
