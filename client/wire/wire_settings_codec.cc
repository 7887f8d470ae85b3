#include "client/wire/wire_codec.h"
#include "flotilla/v1/cluster.pb.h"
#include "sharding/cluster_settings.h"

namespace flotilla::client {

void EncodeSettings(const ClusterSettings& settings, v1::ClusterSettings& message) {
#define FLOTILLA_SETTING(field, kind, option, help) \
  if (settings.field) message.set_##field(*settings.field);
  FLOTILLA_CLUSTER_SETTINGS(FLOTILLA_SETTING)
#undef FLOTILLA_SETTING
}

ClusterSettings DecodeSettings(const v1::ClusterSettings& message) {
  ClusterSettings settings;
#define FLOTILLA_SETTING(field, kind, option, help) settings.field = message.field();
  FLOTILLA_CLUSTER_SETTINGS(FLOTILLA_SETTING)
#undef FLOTILLA_SETTING
  return settings;
}

}  // namespace flotilla::client
