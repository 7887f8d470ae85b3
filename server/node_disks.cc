#include "server/node_disks.h"

#include "base/status_macros.h"
#include "server/node_options.h"

namespace flotilla::server {
namespace {

// `no_fsync` disables the reserve. The reserve file would survive the loss of all data, and alone
// in the directory it would look like another program's file.
uint64_t ReserveOf(const ServerOptions& options) {
  return options.breakage.no_fsync ? 0 : SpaceLimitsOf(options).reserve;
}

}  // namespace

NodeDisks::NodeDisks(const ServerOptions& options, int first_descriptor)
    : dir_(options.node.data_dir),
      reserved_(files_, JoinPath(options.node.data_dir, "RESERVE"), ReserveOf(options)) {
  files_.TakeDescriptorsFrom(first_descriptor);
  if (options.lose_unsynced) top_ = &forgetful_.emplace(*top_, options.node.data_dir);
  // This layer swallows syncs above the forgetful one, which then loses the data as unsynced.
  if (options.breakage.no_fsync) top_ = &never_syncing_.emplace(*top_);
}

absl::Status NodeDisks::CleanUp() {
  if (forgetful_.has_value()) return absl::OkStatus();  // That layer cleans up itself.
  return storage::ForgetfulTree::RemoveAttic(files_, dir_);
}

void NodeDisks::MakePrivate(Logger& logger) const {
  // The directory itself may be another user's, as the root of a volume often is.
  for (const std::string& path :
       {dir_, JoinPath(dir_, "log"), JoinPath(dir_, "shards"), JoinPath(dir_, "ACCESS")}) {
    const absl::StatusOr<bool> closed = CloseToOthers(path);
    if (!closed.ok()) {
      logger.Warning("data_folder_exposed", {{"error", StdView(closed.status().message())}});
    } else if (*closed) {
      logger.Info("data_folder_restricted", {{"path", path}});
    }
  }
}

}  // namespace flotilla::server
