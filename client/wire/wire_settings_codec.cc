#include "client/wire/wire_codec.h"
#include "flotilla/v1/cluster.pb.h"

namespace flotilla::client {

void EncodeSettings(const ClusterSettings& settings, v1::ClusterSettings& message) {
  if (settings.replicas) message.set_replicas(*settings.replicas);
  if (settings.leader_zone) message.set_leader_zone(*settings.leader_zone);
  if (settings.max_key_bytes) message.set_max_key_bytes(*settings.max_key_bytes);
  if (settings.max_value_bytes) message.set_max_value_bytes(*settings.max_value_bytes);
  if (settings.max_command_bytes) message.set_max_command_bytes(*settings.max_command_bytes);
  if (settings.split_bytes) message.set_split_bytes(*settings.split_bytes);
  if (settings.split_load) message.set_split_load(*settings.split_load);
  if (settings.min_shards_per_node) message.set_min_shards_per_node(*settings.min_shards_per_node);
  if (settings.max_shards_per_node) message.set_max_shards_per_node(*settings.max_shards_per_node);
}

ClusterSettings DecodeSettings(const v1::ClusterSettings& message) {
  return {.replicas = message.replicas(),
          .leader_zone = message.leader_zone(),
          .max_key_bytes = message.max_key_bytes(),
          .max_value_bytes = message.max_value_bytes(),
          .max_command_bytes = message.max_command_bytes(),
          .split_bytes = message.split_bytes(),
          .split_load = message.split_load(),
          .min_shards_per_node = message.min_shards_per_node(),
          .max_shards_per_node = message.max_shards_per_node()};
}

}  // namespace flotilla::client
