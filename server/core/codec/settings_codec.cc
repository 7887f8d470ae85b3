#include "server/core/codec/settings_codec.h"

#include "flotilla/v1/cluster.pb.h"

namespace flotilla::server {

sharding::SettingsChange DecodeSettingsChange(const v1::ClusterSettings& message) {
  sharding::SettingsChange change;
#define FLOTILLA_SETTING(field, kind, option, help) \
  if (message.has_##field()) change.field = message.field();
  FLOTILLA_CLUSTER_SETTINGS(FLOTILLA_SETTING)
#undef FLOTILLA_SETTING
  return change;
}

void EncodeSettings(const sharding::ClusterSettings& settings, v1::ClusterSettings* out) {
#define FLOTILLA_SETTING(field, kind, option, help) out->set_##field(settings.field);
  FLOTILLA_CLUSTER_SETTINGS(FLOTILLA_SETTING)
#undef FLOTILLA_SETTING
}

}  // namespace flotilla::server
