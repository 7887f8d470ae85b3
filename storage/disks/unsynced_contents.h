// What was written to a file and is not synced yet, over the contents that its device has. Belongs
// to a ForgetfulDisk (forgetful_disk.h).
#ifndef FLOTILLA_STORAGE_DISKS_UNSYNCED_CONTENTS_H_
#define FLOTILLA_STORAGE_DISKS_UNSYNCED_CONTENTS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/disk.h"

namespace flotilla::storage {

class UnsyncedContents {
 public:
  // `synced_size` is the file's size on the device.
  explicit UnsyncedContents(uint64_t synced_size)
      : size_(synced_size), synced_size_(synced_size), kept_(synced_size) {}

  // The size as seen through an open handle.
  uint64_t size() const { return size_; }
  uint64_t synced_size() const { return synced_size_; }
  // What is in memory.
  uint64_t held_bytes() const { return held_bytes_; }
  bool empty() const { return pieces_.empty() && size_ == synced_size_ && kept_ == synced_size_; }

  void Write(uint64_t offset, std::string_view data);
  void Truncate(uint64_t size);
  // As File::Read; `file` has what is synced.
  absl::StatusOr<std::string> Read(const File& file, uint64_t offset, size_t size) const;
  // Writes the pending data to `file`, which the caller then syncs. Keeps the data after an error.
  absl::Status MoveInto(File& file);

 private:
  uint64_t size_;
  uint64_t synced_size_;
  // Synced bytes from this offset on have been truncated.
  uint64_t kept_;
  // By offset. They neither overlap nor touch.
  std::map<uint64_t, std::string> pieces_;
  uint64_t held_bytes_ = 0;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_DISKS_UNSYNCED_CONTENTS_H_
