// The client's transport interface: gRPC streams in the library (grpc_kv_channel.h), lossy messages
// in the simulator. Everything runs on the core's executor.
#ifndef FLOTILLA_CLIENT_ROUTING_KV_CHANNEL_H_
#define FLOTILLA_CLIENT_ROUTING_KV_CHANNEL_H_

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/clock.h"
#include "base/ids.h"
#include "client/calls/operation.h"
#include "client/calls/server_error.h"
#include "flotilla/status.h"
#include "sharding/shard_descriptor.h"

namespace flotilla::client {

// One operation on its way. Views and pointers are valid during Send only.
struct OutgoingOperation {
  uint64_t id = 0;  // of this try; the reply carries it
  const Operation* operation = nullptr;
  ReadLevel level = ReadLevel::kLinearizable;
  ShardId shard;  // none: the node finds out
  uint64_t shard_version = 0;
  // The session fields of a write. A write with an empty token must not be retried.
  std::string_view session_token;
  uint64_t sequence = 0;
  uint64_t acknowledged_below = 0;
  // True if no earlier try of the write can take effect, in the past or later.
  bool first_try = false;
  Duration timeout{0};  // how long the client waits for this try
  std::string_view traceparent;
  Duration wait{0};  // the part of the timeout for which a lock request may wait at the node
};

struct Reply {
  uint64_t id = 0;
  std::variant<Result, ServerError> outcome;
};

struct ShardRoute {
  sharding::ShardDescriptor descriptor;
  std::string leader_endpoint;  // empty: not known
};
// A node that has a zone, and the shards of which it has a voting replica.
struct ZonedNode {
  std::string endpoint;
  std::string zone;
  std::vector<ShardId> shards{};
};
struct ShardMap {
  std::vector<ShardRoute> shards;
  std::vector<std::string> endpoints;  // of all nodes, for clients
  ClusterId cluster = {};              // none: not known
  ClusterId restored_from = {};
  std::vector<ZonedNode> zoned_nodes{};
};

// What happens on one connection. Never called from within a method of the connection or channel.
class KvConnectionEvents {
 public:
  // The connection is established and accepts operations. Called at most once, before any other
  // event except OnClosed.
  virtual void OnOpen() = 0;
  // The previous message has left, so Send may be called again.
  virtual void OnSent() = 0;
  virtual void OnReplies(std::vector<Reply> replies) = 0;
  virtual void OnShardMap(StatusOr<ShardMap> map) = 0;
  // The connection broke or failed to open. This is the last event. Unanswered operations may have
  // reached the node, but only if OnOpen came before. `why` has reason::kHandshakeFailed only if
  // the channel knows that a setting must change before a connection can succeed.
  virtual void OnClosed(const Status& why) = 0;

 protected:
  ~KvConnectionEvents() = default;
};

// A stream of operations to one node. Destroying it closes it at once, without further events; that
// is allowed inside its own events too.
class KvConnection {
 public:
  virtual ~KvConnection() = default;
  // Sends one message. Only after OnOpen and not before OnSent of the previous one.
  virtual void Send(std::span<const OutgoingOperation> batch) = 0;
  // Asks for the map; OnShardMap answers, at the latest after `timeout`. One at a time.
  virtual void RequestShardMap(Duration timeout) = 0;
};

class KvChannel {
 public:
  virtual ~KvChannel() = default;
  // Begins to connect: OnOpen or OnClosed comes within about a second, plus the time that the node
  // takes to name its cluster. `events` and the channel outlive the connection.
  virtual std::unique_ptr<KvConnection> Connect(const std::string& endpoint,
                                                KvConnectionEvents& events) = 0;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_ROUTING_KV_CHANNEL_H_
