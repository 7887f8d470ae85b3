// Settings in the terms of the parts that they configure.
#ifndef FLOTILLA_SERVER_NODE_OPTIONS_H_
#define FLOTILLA_SERVER_NODE_OPTIONS_H_

#include "node/node.h"
#include "server/api/gateway.h"
#include "server/codec/request_codec.h"
#include "server/config/server_options.h"
#include "server/peer/peer_environment.h"
#include "server/process/descriptor_budget.h"
#include "storage/leveldb/leveldb_engine.h"

namespace flotilla::server {

// `options` are completed.
node::NodeOptions NodeOptionsOf(const ServerOptions& options);
PeerOptions PeerOptionsOf(const ServerOptions& options);
RequestOptions RequestOptionsOf(const ServerOptions& options);
Gateway::Options GatewayOptionsOf(const ServerOptions& options);
// What is put by on the disk, of the space that is to stay free.
uint64_t ReserveBytesOf(const ServerOptions& options);
storage::LevelDBOptions EngineOptionsOf(const ServerOptions& options,
                                        const DescriptorBudget& descriptors);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NODE_OPTIONS_H_
