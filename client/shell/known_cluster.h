// The cluster that a client belongs to. Another one may take over a node's address, so each stream
// fetches its node's shard map before the client relies on it.
#ifndef FLOTILLA_CLIENT_SHELL_KNOWN_CLUSTER_H_
#define FLOTILLA_CLIENT_SHELL_KNOWN_CLUSTER_H_

#include <string>

#include "client/routing/kv_channel.h"

namespace flotilla::client {

class KnownCluster {
 public:
  // None until a node has been accepted.
  ClusterId id() const { return id_; }

  // Accepts the first cluster, and moves to one that was restored from the current one.
  Status Accept(const std::string& endpoint, const ShardMap& map) {
    if (map.cluster.is_none() && map.shards.empty()) {
      return Status(
          StatusCode::kUnavailable,
          endpoint + " has no shard map yet: it is starting, or waiting to join its cluster",
          "NOT_READY");
    }
    if (id_.is_none() || id_ == map.restored_from) id_ = map.cluster;
    if (id_ == map.cluster) return Status();
    return Status(StatusCode::kUnavailable, endpoint + " belongs to a different cluster",
                  reason::kUnreachable);
  }

 private:
  ClusterId id_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_KNOWN_CLUSTER_H_
