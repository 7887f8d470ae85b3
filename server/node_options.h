// Completes the options of each component with the values that derive from the server's settings.
#ifndef FLOTILLA_SERVER_NODE_OPTIONS_H_
#define FLOTILLA_SERVER_NODE_OPTIONS_H_

#include "node/node.h"
#include "server/config/server_options.h"
#include "server/core/core_options.h"
#include "server/network/peer/peer_environment.h"
#include "server/process/descriptor_budget.h"
#include "storage/leveldb/leveldb_engine.h"

namespace flotilla::server {

// `options` must have passed through Complete.
node::NodeOptions NodeOptionsOf(const ServerOptions& options);
node::SpaceLimits SpaceLimitsOf(const ServerOptions& options);
PeerOptions PeerOptionsOf(const ServerOptions& options);
CoreOptions CoreOptionsOf(const ServerOptions& options);
storage::LevelDBOptions EngineOptionsOf(const ServerOptions& options,
                                        const DescriptorBudget& descriptors);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NODE_OPTIONS_H_
