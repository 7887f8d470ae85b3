#include "server/config/small_volume.h"

#include <sys/statvfs.h>

#include <algorithm>

#include "base/disk.h"

namespace flotilla::server {

uint64_t VolumeBytes(const std::string& path) {
  struct statvfs volume {};
  if (::statvfs(path.c_str(), &volume) != 0) {
    return ParentDir(path) == path ? UINT64_MAX : VolumeBytes(ParentDir(path));
  }
  if (volume.f_blocks == 0) return UINT64_MAX;
  return uint64_t{volume.f_blocks - volume.f_bfree + volume.f_bavail} * volume.f_frsize;
}

// Once another program has filled the disk, deletes must free 5/8 of the minimum before writes
// resume. So the volume must hold much more data than that.
void FitToVolume(uint64_t volume_bytes, Configuration* configuration) {
  constexpr uint64_t kMebibyte = 1 << 20;
  ServerOptions& options = configuration->options;
  uint64_t& min_free = options.min_free_space.bytes;
  if (configuration->origins.contains("min-free-space") || volume_bytes / 2 >= min_free) return;
  min_free = std::max(node::Beyond(volume_bytes, min_free), volume_bytes / 5);
  min_free = std::max<uint64_t>(min_free / kMebibyte, 2) * kMebibyte;
  // The log leaves half a segment free, which must be less than the reserve.
  if (!configuration->origins.contains("log.segment-size")) {
    options.node.log.segment_bytes = min_free / 2;
  }
}

}  // namespace flotilla::server
