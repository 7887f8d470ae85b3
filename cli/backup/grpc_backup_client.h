// Carries the calls of a BackupClient over gRPC.
#ifndef FLOTILLA_CLI_BACKUP_GRPC_BACKUP_CLIENT_H_
#define FLOTILLA_CLI_BACKUP_GRPC_BACKUP_CLIENT_H_

#include <memory>

#include "cli/backup/backup_client.h"
#include "client/shell/any_node.h"

namespace flotilla::cli {

std::unique_ptr<BackupClient> NewGrpcBackupClient(client::AnyNode seeds);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_BACKUP_GRPC_BACKUP_CLIENT_H_
