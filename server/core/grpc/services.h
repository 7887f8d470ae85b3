// The gRPC services for clients that need no interface beyond RpcService. All arguments outlive the
// service. cluster_service.h and health_service.h have the other two. A relay may be null.
#ifndef FLOTILLA_SERVER_CORE_GRPC_SERVICES_H_
#define FLOTILLA_SERVER_CORE_GRPC_SERVICES_H_

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "node/node.h"
#include "server/core/access/guard.h"
#include "server/core/access/policy_editor.h"
#include "server/core/codec/request_codec.h"
#include "server/core/gateway/gateway.h"
#include "server/core/rpc/rpc_service.h"
#include "server/core/system/last_backup.h"

namespace flotilla::server {

class Relay;
class WatchHub;

// flotilla.v1.KvService.
std::unique_ptr<RpcService> NewKvService(Gateway& gateway, const RequestCodec& codec);

// flotilla.v1.LeaseService.
std::unique_ptr<RpcService> NewLeaseService(Gateway& gateway, const RequestCodec& codec);

// flotilla.v1.SnapshotService.
std::unique_ptr<RpcService> NewSnapshotService(Gateway& gateway, const RequestCodec& codec);

// flotilla.v1.WatchService.
std::unique_ptr<RpcService> NewWatchService(Gateway& gateway, WatchHub& hub);

// flotilla.v1.CoordinationAdminService.
std::unique_ptr<RpcService> NewCoordinationAdminService(Gateway& gateway, const WatchHub& hub,
                                                        Relay* relay);

// flotilla.v1.AuthService.
std::unique_ptr<RpcService> NewAuthService(Guard& guard, PolicyEditor& editor, Executor& executor);

// flotilla.v1.UpgradeService.
std::unique_ptr<RpcService> NewUpgradeService(node::Node& node, Guard& guard);

// flotilla.tool.v1.BackupService: lets administrators copy shards, and fill an empty cluster.
std::unique_ptr<RpcService> NewBackupService(node::Node& node, Guard& guard, Relay* relay,
                                             PolicyEditor& editor, LastBackup& last_backup);

// The fields of GetDiagnosticsResponse.
struct Diagnostics {
  std::map<std::string, std::string> settings;
  std::string metrics;
  std::string log;
};
// flotilla.v1.DebugService. `diagnose` runs on the node's executor.
std::unique_ptr<RpcService> NewDebugService(Gateway& gateway, Relay& relay,
                                            std::function<Diagnostics()> diagnose);

// grpc.reflection.v1alpha.ServerReflection, which describes the others and itself.
std::unique_ptr<RpcService> NewReflectionService(const std::vector<RpcService*>& others);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GRPC_SERVICES_H_
