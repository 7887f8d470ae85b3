#include "sharding/cluster_settings.h"

#include <algorithm>

#include "base/field_codec.h"
#include "sharding/slot.h"

namespace flotilla::sharding {

namespace {

constexpr RecordFormat kSettingsFormat{'Z', 3, "cluster settings"};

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
          .max_shards_per_node = 16,
          .max_split_bytes = uint64_t{8} << 30,
          .keep_subscribers = true};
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
  // An operator who names one size gets that size.
  if (split_bytes.has_value()) settings.max_split_bytes = 0;
#define FLOTILLA_SETTING(field, kind, option, help) settings.field = field.value_or(settings.field);
  FLOTILLA_CLUSTER_SETTINGS(FLOTILLA_SETTING)
#undef FLOTILLA_SETTING
  return settings;
}

std::string EncodeClusterSettings(const ClusterSettings& settings) {
  const uint8_t for_splits = settings.max_split_bytes == 0 ? 1 : 2;
  return kSettingsFormat.Write(settings.keep_subscribers ? 3 : for_splits,
                               [&](FieldWriter& codec) { codec(settings); });
}

absl::StatusOr<ClusterSettings> DecodeClusterSettings(std::string_view bytes) {
  return kSettingsFormat.Decode<ClusterSettings>(bytes);
}

}  // namespace flotilla::sharding
