#include "sharding/cluster_settings.h"

#include <algorithm>

#include "base/coding.h"
#include "base/status_macros.h"
#include "sharding/slot.h"

namespace flotilla::sharding {

namespace {

constexpr uint8_t kSettingsKind = 'Z';
constexpr uint8_t kSettingsVersion = 1;

// Shards never merge, so a slip such as 256 for 256MiB would split the cluster to its limit for
// good.
constexpr uint64_t kLeastSplitBytes = 1 << 20;

absl::Status CheckRange(const std::string& name, std::optional<uint64_t> value, uint64_t least,
                        uint64_t most) {
  if (!value.has_value() || (*value >= least && *value <= most)) return absl::OkStatus();
  return absl::InvalidArgumentError(name + " is " + std::to_string(*value) + "; it must be from " +
                                    std::to_string(least) + " to " + std::to_string(most));
}

absl::Status CheckLimit(const std::string& name, std::optional<uint64_t> value, uint64_t in_effect,
                        uint64_t cap) {
  if (value.value_or(in_effect) >= in_effect) return CheckRange(name, value, in_effect, cap);
  return absl::InvalidArgumentError(name + " cannot be lowered from " + std::to_string(in_effect) +
                                    " bytes, because stored data may be that large");
}

}  // namespace

ClusterSettings SettingsOfNewCluster(uint64_t shards, uint64_t nodes) {
  // An operator who asks for fewer shards than nodes does not want a leader on each.
  const uint64_t at_bootstrap = shards / std::max<uint64_t>(nodes, 1);
  return {.split_bytes = 256 << 20,
          .split_load = 20'000,
          .min_shards_per_node = std::min<uint64_t>(at_bootstrap, 2),
          .max_shards_per_node = 16};
}

absl::Status SettingsChange::Check(const ClusterSettings& in_effect) const {
  absl::Status status = CheckRange("replicas", replicas, 1, kMaxReplicas);
  status.Update(CheckLimit("max-key-size", max_key_bytes, in_effect.max_key_bytes, kMaxKeyBytes));
  status.Update(
      CheckLimit("max-value-size", max_value_bytes, in_effect.max_value_bytes, kMaxValueBytes));
  status.Update(CheckLimit("max-command-size", max_command_bytes, in_effect.max_command_bytes,
                           kMaxCommandBytes));
  status.Update(CheckRange("min-shards-per-node", min_shards_per_node, 0, 64));
  status.Update(CheckRange("max-shards-per-node", max_shards_per_node, 0, kSlotCount));
  if (split_bytes.value_or(0) > 0 && *split_bytes < kLeastSplitBytes) {
    status.Update(absl::InvalidArgumentError("split-size is " + std::to_string(*split_bytes) +
                                             " bytes; it must be at least 1MiB, or 0"));
  }
  return status;
}

ClusterSettings SettingsChange::AppliedTo(ClusterSettings settings) const {
  const auto take = [](const auto& changed, auto& value) {
    if (changed.has_value()) value = *changed;
  };
  take(replicas, settings.replicas);
  take(max_key_bytes, settings.max_key_bytes);
  take(max_value_bytes, settings.max_value_bytes);
  take(max_command_bytes, settings.max_command_bytes);
  take(leader_zone, settings.leader_zone);
  take(split_bytes, settings.split_bytes);
  take(split_load, settings.split_load);
  take(min_shards_per_node, settings.min_shards_per_node);
  take(max_shards_per_node, settings.max_shards_per_node);
  return settings;
}

std::string EncodeClusterSettings(const ClusterSettings& settings) {
  std::string out;
  PutFormatHeader(out, kSettingsKind, kSettingsVersion);
  PutVarint(out, settings.replicas);
  PutVarint(out, settings.max_key_bytes);
  PutVarint(out, settings.max_value_bytes);
  PutVarint(out, settings.max_command_bytes);
  PutString(out, settings.leader_zone);
  PutVarint(out, settings.split_bytes);
  PutVarint(out, settings.split_load);
  PutVarint(out, settings.min_shards_per_node);
  PutVarint(out, settings.max_shards_per_node);
  return out;
}

absl::StatusOr<ClusterSettings> DecodeClusterSettings(std::string_view bytes) {
  Decoder in(bytes);
  FLOTILLA_RETURN_IF_ERROR(
      ReadFormatHeader(in, kSettingsKind, kSettingsVersion, "cluster settings"));
  // Designated initialisers evaluate in order.
  ClusterSettings settings{.replicas = in.Varint(),
                           .max_key_bytes = in.Varint(),
                           .max_value_bytes = in.Varint(),
                           .max_command_bytes = in.Varint(),
                           .leader_zone = std::string(in.String()),
                           .split_bytes = in.Varint(),
                           .split_load = in.Varint(),
                           .min_shards_per_node = in.Varint(),
                           .max_shards_per_node = in.Varint()};
  if (settings.replicas > kMaxReplicas) in.Fail();
  FLOTILLA_RETURN_IF_ERROR(in.Finish("cluster settings"));
  return settings;
}

}  // namespace flotilla::sharding
