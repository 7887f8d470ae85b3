// The sockets of the Redis port. The node's thread reads and writes them itself. It sleeps inside
// gRPC, so a second thread waits for the sockets and wakes it, once for all that are ready.
#ifndef FLOTILLA_SERVER_REDIS_ENDPOINT_H_
#define FLOTILLA_SERVER_REDIS_ENDPOINT_H_

#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/container/node_hash_map.h"
#include "server/net/client_socket.h"
#include "server/net/listener.h"
#include "server/redis/connection.h"

namespace flotilla::server {

class RedisEndpoint {
 public:
  // Serves at once. The service's executor stops before the endpoint is destroyed.
  RedisEndpoint(std::unique_ptr<Listener> listener, const CredentialsFactory& credentials,
                redis::Service& service);
  ~RedisEndpoint();

 private:
  struct Connection {
    ClientSocket socket;
    std::shared_ptr<redis::RedisConnection> protocol;
    bool has_spoken = false;
    bool may_read = false;
    bool peer_has_closed = false;
    bool has_read_all = false;
  };

  void Watch();
  void Arm(int operation);

  // These run on the executor.
  void Welcome(Descriptor socket);
  void OnReady();
  void ServeSoon(uint64_t id);
  void Serve(uint64_t id);
  void Read(Connection& connection);

  const std::unique_ptr<Listener> listener_;
  const CredentialsFactory& credentials_;
  redis::Service& service_;
  Executor& executor_;
  const Descriptor epoll_;
  // The watcher waits here, for `epoll_` and `stop_`. `epoll_` fires once, until it is armed again.
  const Descriptor watched_;
  const Descriptor stop_;
  absl::node_hash_map<uint64_t, Connection> connections_;
  uint64_t last_id_ = 0;
  std::vector<uint64_t> due_;
  std::string buffer_ = std::string(64 << 10, '\0');
  std::thread watcher_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_REDIS_ENDPOINT_H_
