// The cluster's settings, in the public API's messages. Links no gRPC.
#ifndef FLOTILLA_SERVER_CORE_CODEC_SETTINGS_CODEC_H_
#define FLOTILLA_SERVER_CORE_CODEC_SETTINGS_CODEC_H_

#include "sharding/cluster_settings.h"

namespace flotilla::v1 {
class ClusterSettings;
}  // namespace flotilla::v1

namespace flotilla::server {

sharding::SettingsChange DecodeSettingsChange(const v1::ClusterSettings& message);
void EncodeSettings(const sharding::ClusterSettings& settings, v1::ClusterSettings* out);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_CODEC_SETTINGS_CODEC_H_
