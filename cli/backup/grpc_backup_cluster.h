// backup::Cluster over gRPC. Each call looks for a node that can answer it, until the timeout.
#ifndef FLOTILLA_CLI_BACKUP_GRPC_BACKUP_CLUSTER_H_
#define FLOTILLA_CLI_BACKUP_GRPC_BACKUP_CLUSTER_H_

#include <memory>
#include <string>

#include "backup/cluster.h"
#include "client/shell/any_node.h"

namespace flotilla::cli {

class GrpcBackupCluster : public backup::Cluster {
 public:
  struct Users {
    bool taken = false;
    bool needs_enabling = false;
  };

  // The first call must be GetLayout. Calls fail from then on if the cluster is replaced.
  static std::unique_ptr<GrpcBackupCluster> Of(client::AnyNode seeds);

  // See server::PolicyEditor::Restore.
  virtual absl::StatusOr<Users> RestoreUsers(const std::string& policy) = 0;
  // Tells the nodes that served a backup that it has succeeded. A node may miss this.
  virtual void RecordBackup(WallTime restore_point) = 0;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_BACKUP_GRPC_BACKUP_CLUSTER_H_
