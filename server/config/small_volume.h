// Fits the defaults to a small volume (docs/reference/storage.md#small-volumes).
#ifndef FLOTILLA_SERVER_CONFIG_SMALL_VOLUME_H_
#define FLOTILLA_SERVER_CONFIG_SMALL_VOLUME_H_

#include <cstdint>
#include <string>

#include "server/config/configuration.h"

namespace flotilla::server {

// The size of the file system that holds `path`, or would hold it, without the blocks that only
// root may use. UINT64_MAX if it is unknown.
uint64_t VolumeBytes(const std::string& path);

// Lowers --min-free-space and --log.segment-size, unless they were given.
void FitToVolume(uint64_t volume_bytes, Configuration* configuration);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CONFIG_SMALL_VOLUME_H_
