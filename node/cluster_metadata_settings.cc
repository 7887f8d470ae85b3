// The cluster's settings: which of them apply on this node, and how the metadata leader changes
// them.
#include <algorithm>
#include <string>
#include <utility>

#include "base/status_macros.h"
#include "kv/cluster_version.h"
#include "node/api/errors.h"
#include "node/cluster_metadata.h"

namespace flotilla::node {

const sharding::ClusterSettings& ClusterMetadata::StoredSettings() const {
  return keeper_.metadata() != nullptr ? keeper_.metadata()->settings() : reporter_.settings();
}

uint32_t ClusterMetadata::ReplicasWanted() const {
  if (StoredSettings().replicas > 0) return static_cast<uint32_t>(StoredSettings().replicas);
  const Identity& identity = context_.dir.identity();
  return identity.plan.replicas > 0 ? identity.plan.replicas
                                    : static_cast<uint32_t>(identity.initial_members.size());
}

uint32_t ClusterMetadata::OwnReplicasWanted() const {
  // Only the balancer adds replicas, and that of an older release would remove them again.
  const bool grows =
      context_.options.balance && context_.node.cluster_version >= kv::kVersionWithLargerMetadata;
  if (!grows || ReplicasWanted() <= kv::kMetadataReplicas) return kv::kMetadataReplicas;
  // It must survive as many failures as the shards, or nothing could be repaired afterwards.
  const uint32_t failures = (ReplicasWanted() - 1) / 2;
  return 2 * failures + 1;
}

sharding::ClusterSettings ClusterMetadata::Settings() const {
  sharding::ClusterSettings settings = StoredSettings();
  settings.replicas = ReplicasWanted();
  settings.split_bytes = context_.options.split_bytes.value_or(settings.split_bytes);
  if (context_.options.split_bytes.has_value()) settings.max_split_bytes = 0;
  settings.split_load = context_.options.split_load.value_or(settings.split_load);
  const auto raise_to = [&settings](const auto& limits) {
    settings.max_key_bytes = std::max(settings.max_key_bytes, limits.max_key_bytes);
    settings.max_value_bytes = std::max(settings.max_value_bytes, limits.max_value_bytes);
    settings.max_command_bytes = std::max(settings.max_command_bytes, limits.max_command_bytes);
  };
  raise_to(context_.dir.identity().plan.limits);
  // Limits never fall, even if a deposed leader sends old settings.
  raise_to(context_.node.settings);
  // A restarted node finds them in its shards while the metadata shard is down or lost.
  for (const auto& [shard, replica] : replicas_.running()) {
    if (shard != kv::kMetadataShard && replica->HasState()) raise_to(replica->limits());
  }
  return settings;
}

// A cluster that begins at an older version stays without settings, like one of an older release.
std::optional<sharding::ClusterSettings> ClusterMetadata::InitialSettings() const {
  sharding::ClusterSettings initial = context_.options.initial_settings;
  initial.keep_subscribers &= context_.node.cluster_version >= kv::kVersionWithKeptSubscribers;
  if (context_.node.cluster_version < kv::kVersionWithGrowingShards) initial.max_split_bytes = 0;
  if (context_.node.cluster_version < kv::kVersionWithClusterSettings) return std::nullopt;
  if (initial == sharding::ClusterSettings()) return std::nullopt;
  return initial;
}

absl::Status ClusterMetadata::CheckChange(const sharding::SettingsChange& change,
                                          const kv::Metadata& metadata) const {
  FLOTILLA_RETURN_IF_ERROR(change.Check(Settings()));
  uint32_t needed = kv::kVersionWithClusterSettings;
  if (change.max_split_bytes.value_or(0) > 0) needed = kv::kVersionWithGrowingShards;
  if (change.keep_subscribers.value_or(false)) needed = kv::kVersionWithKeptSubscribers;
  if (const uint32_t version = context_.node.cluster_version; version < needed) {
    return absl::UnimplementedError(NeedsUpgrade(needed, version).message);
  }
  const auto overridden = [this](const std::string& flag) {
    return absl::FailedPreconditionError("node " + ToString(context_.options.node) + " runs with " +
                                         flag +
                                         ", which overrides the cluster's setting; restart the "
                                         "nodes without it");
  };
  if ((change.split_bytes || change.max_split_bytes) && context_.options.split_bytes)
    return overridden("--split-size");
  if (change.split_load && context_.options.split_load) return overridden("--split-load");
  const std::string zone = change.leader_zone.value_or("");
  const auto is_in_zone = [&zone](const auto& node) { return node.second.zone == zone; };
  if (!zone.empty() && std::ranges::none_of(metadata.nodes(), is_in_zone)) {
    return absl::NotFoundError("no node is in the zone \"" + zone + "\"");
  }
  return absl::OkStatus();
}

void ClusterMetadata::ChangeSettings(const sharding::SettingsChange& change, SettingsDone done) {
  if (keeper_.metadata() == nullptr) return done(NotTheDirectorysLeader());
  keeper_.Change(
      [this, change](const kv::Metadata& metadata) -> absl::StatusOr<kv::MetadataChange> {
        kv::MetadataChange stored;
        // The first change of the metadata stores the initial settings.
        if (metadata.is_new()) return absl::UnavailableError("the cluster is being bootstrapped");
        if (change.empty()) return stored;
        FLOTILLA_RETURN_IF_ERROR(CheckChange(change, metadata));
        // Even settings that look the same are written, because this leader may be deposed.
        stored.settings = change.AppliedTo(metadata.settings());
        return stored;
      },
      [this, done = std::move(done)](const absl::Status& status) {
        done(status.ok() ? absl::StatusOr<sharding::ClusterSettings>(Settings()) : status);
      });
}

}  // namespace flotilla::node
