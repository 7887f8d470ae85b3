// The layers of a node's disk: the real file system, the space reserve, and the fault injection
// that tests enable.
#ifndef FLOTILLA_SERVER_NODE_DISKS_H_
#define FLOTILLA_SERVER_NODE_DISKS_H_

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "base/disk.h"
#include "base/logger.h"
#include "base/posix/posix_disk.h"
#include "server/config/server_options.h"
#include "storage/disks/forgetful_disk.h"
#include "storage/disks/never_syncing_disk.h"
#include "storage/disks/reserved_disk.h"

namespace flotilla::server {

class NodeDisks {
 public:
  // Files take descriptors from `first_descriptor` on.
  NodeDisks(const ServerOptions& options, int first_descriptor);

  // Removes the files that an earlier run with `lose_unsynced` left in the data directory. It
  // blocks, and must run before anything is opened.
  absl::Status CleanUp();

  // Closes a data directory that an earlier release or its creator left open to all users. Call it
  // once the directory is known to be this node's.
  void MakePrivate(Logger& logger) const;

  // All that the node writes goes through this one. Thread-safe.
  Disk& top() { return *top_; }

 private:
  const std::string dir_;
  PosixDisk files_;
  storage::ReservedDisk reserved_;
  std::optional<storage::ForgetfulDisk> forgetful_;
  std::optional<storage::NeverSyncingDisk> never_syncing_;
  Disk* top_ = &reserved_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NODE_DISKS_H_
