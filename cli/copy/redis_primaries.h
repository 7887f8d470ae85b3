// Connections to a single Redis server, or to all primaries of a Redis Cluster.
#ifndef FLOTILLA_CLI_COPY_REDIS_PRIMARIES_H_
#define FLOTILLA_CLI_COPY_REDIS_PRIMARIES_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cli/copy/redis_connection.h"

namespace flotilla::cli::copy {

// Returns the rest of the line that begins with `name` and a colon in a reply to INFO, or "".
std::string InfoField(std::string_view info, std::string_view name);

// A primary, as CLUSTER NODES describes it.
struct RedisMember {
  std::string address;   // as in redirections
  std::string endpoint;  // with its host name, if it announces one
  bool is_myself = false;
  std::vector<std::string> slots{};  // ranges, and migrations in brackets
};

// Discard the object after any error.
class RedisPrimaries {
 public:
  struct Node {
    RedisMember member;
    std::unique_ptr<RedisConnection> connection;
  };
  // A command and the key by which it is routed.
  struct Request {
    std::string_view key;
    RedisCommand command;
  };

  // Outside a cluster, `seed` itself is the only node, even if it is a replica.
  static absl::StatusOr<RedisPrimaries> Discover(const std::string& seed,
                                                 const SourceOptions& options);

  std::vector<Node>& nodes() { return nodes_; }
  bool is_cluster() const { return !owners_.empty(); }
  // Changes when a primary restarts, joins, leaves or is replaced.
  const std::string& run_ids() const { return run_ids_; }

  // Runs the requests in pipelines, and follows redirections. Only the errors for a wrong type and
  // an absent key are returned as replies.
  absl::StatusOr<std::vector<Reply>> Run(const std::vector<Request>& requests,
                                         const RespReader::Sink& sink = nullptr);
  // The node that answered the first request of the latest Run.
  size_t answering_node() const { return answering_node_; }
  // The node that is asked first for this key.
  size_t OwnerOf(std::string_view key) const;
  // Returns those of the keys that a node has while it imports their slot.
  absl::StatusOr<std::vector<std::string>> FindImported(Keys keys);
  // Fails if the cluster has other primaries by now.
  absl::Status CheckMembers();
  // Whether a slot is moving, or has another owner than at the start.
  absl::StatusOr<bool> HaveSlotsMoved();

 private:
  struct Route {
    size_t request = 0;
    size_t node = 0;
    bool is_asking = false;
  };

  absl::Status Add(RedisMember member, const SourceOptions& options);
  absl::StatusOr<Route> Redirect(const Route& route, std::string_view key, const Reply& error);

  std::vector<Node> nodes_;
  std::vector<size_t> owners_;  // by slot; empty outside a cluster
  std::string run_ids_;
  size_t checks_ = 0;
  size_t answering_node_ = 0;
};

}  // namespace flotilla::cli::copy

#endif  // FLOTILLA_CLI_COPY_REDIS_PRIMARIES_H_
