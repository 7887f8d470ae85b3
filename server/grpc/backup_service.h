// flotilla.tool.v1.BackupService: lets administrators copy shards, and fill an empty cluster.
#ifndef FLOTILLA_SERVER_GRPC_BACKUP_SERVICE_H_
#define FLOTILLA_SERVER_GRPC_BACKUP_SERVICE_H_

#include <memory>

#include "node/node.h"
#include "server/access/guard.h"
#include "server/access/policy_editor.h"
#include "server/rpc/rpc_service.h"

namespace flotilla::server {

// All arguments outlive the service.
std::unique_ptr<RpcService> NewBackupService(node::Node& node, Guard& guard, PolicyEditor& editor);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_GRPC_BACKUP_SERVICE_H_
