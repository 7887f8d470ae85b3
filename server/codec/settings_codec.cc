#include "server/codec/settings_codec.h"

#include "flotilla/v1/cluster.pb.h"

namespace flotilla::server {

sharding::SettingsChange DecodeSettingsChange(const v1::ClusterSettings& message) {
  sharding::SettingsChange change;
  if (message.has_replicas()) change.replicas = message.replicas();
  if (message.has_leader_zone()) change.leader_zone = message.leader_zone();
  if (message.has_max_key_bytes()) change.max_key_bytes = message.max_key_bytes();
  if (message.has_max_value_bytes()) change.max_value_bytes = message.max_value_bytes();
  if (message.has_max_command_bytes()) change.max_command_bytes = message.max_command_bytes();
  if (message.has_split_bytes()) change.split_bytes = message.split_bytes();
  if (message.has_split_load()) change.split_load = message.split_load();
  if (message.has_min_shards_per_node()) change.min_shards_per_node = message.min_shards_per_node();
  if (message.has_max_shards_per_node()) change.max_shards_per_node = message.max_shards_per_node();
  return change;
}

void EncodeSettings(const sharding::ClusterSettings& settings, v1::ClusterSettings* out) {
  out->set_replicas(settings.replicas);
  out->set_leader_zone(settings.leader_zone);
  out->set_max_key_bytes(settings.max_key_bytes);
  out->set_max_value_bytes(settings.max_value_bytes);
  out->set_max_command_bytes(settings.max_command_bytes);
  out->set_split_bytes(settings.split_bytes);
  out->set_split_load(settings.split_load);
  out->set_min_shards_per_node(settings.min_shards_per_node);
  out->set_max_shards_per_node(settings.max_shards_per_node);
}

}  // namespace flotilla::server
