// Translates the server's settings into the options of each component.
#ifndef FLOTILLA_SERVER_NODE_OPTIONS_H_
#define FLOTILLA_SERVER_NODE_OPTIONS_H_

#include "node/node.h"
#include "server/codec/request_codec.h"
#include "server/config/server_options.h"
#include "server/gateway/gateway.h"
#include "server/peer/peer_environment.h"
#include "server/process/descriptor_budget.h"
#include "server/watch/watch_hub.h"
#include "storage/leveldb/leveldb_engine.h"

namespace flotilla::server {

// `options` must have passed through Complete.
// The limits of the node's ports: its own, or those to which an operator has raised the cluster's.
kv::Limits LimitsOf(const ServerOptions& options, const kv::RaiseLimits& raised = {});
node::NodeOptions NodeOptionsOf(const ServerOptions& options);
PeerOptions PeerOptionsOf(const ServerOptions& options);
RequestOptions RequestOptionsOf(const ServerOptions& options, const SharedLimits& limits);
Gateway::Options GatewayOptionsOf(const ServerOptions& options);
WatchHub::Options WatchOptionsOf(const ServerOptions& options, const SharedLimits& limits);
// Returns how much of the minimum free space the node preallocates as a reserve.
uint64_t ReserveBytesOf(const ServerOptions& options);
storage::LevelDBOptions EngineOptionsOf(const ServerOptions& options,
                                        const DescriptorBudget& descriptors);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NODE_OPTIONS_H_
