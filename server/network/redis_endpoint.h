// The sockets of the Redis ports. The node's thread reads and writes them itself. It sleeps inside
// gRPC, so a second thread waits for the sockets and wakes it, once for all that are ready.
#ifndef FLOTILLA_SERVER_NETWORK_REDIS_ENDPOINT_H_
#define FLOTILLA_SERVER_NETWORK_REDIS_ENDPOINT_H_

#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "absl/container/node_hash_map.h"
#include "base/log_limit.h"
#include "base/logger.h"
#include "server/core/redis/connection.h"
#include "server/network/sockets/client_socket.h"
#include "server/network/sockets/listener.h"

namespace flotilla::server {

class RedisEndpoint {
 public:
  static constexpr std::string_view kTooManyClients = "-ERR max number of clients reached\r\n";

  // Serves at once. A connection whose descriptor is not below `descriptor_limit` takes the place
  // of one without a login, or gets kTooManyClients. The service's executor stops before the
  // endpoint is destroyed. `cluster_listener` may be null.
  RedisEndpoint(std::unique_ptr<Listener> listener, std::unique_ptr<Listener> cluster_listener,
                int descriptor_limit, const CredentialsFactory& credentials,
                redis::Service& service, Logger& logger);
  ~RedisEndpoint();

 private:
  struct Connection {
    bool IsAnonymous() const;
    size_t BytesWanted() const;

    ClientSocket socket;
    // Null while the connection closes. Its input is read and dropped for a moment, because
    // closing a socket with unread bytes resets it, and the last replies might be lost.
    std::shared_ptr<redis::RedisConnection> protocol;
    std::string last_reply;  // of a closing connection; it may have to wait for the handshake
    int64_t since_tick = 0;  // when it was opened, or began to close
    bool is_established = false;
    bool may_read = false;
    bool peer_has_closed = false;
    bool is_broken = false;  // no reply can reach the client any more
    bool has_read_all = false;
    bool has_shut_down = false;
  };

  void Open(Listener& listener, bool is_cluster_port);
  void Watch();
  void Arm(int operation);

  // These run on the executor.
  void Welcome(Descriptor socket, bool on_cluster_port);
  // Gives the socket a descriptor below the limit, if one is free or can be freed.
  bool MakeRoomFor(Descriptor& socket);
  bool EvictAnonymous();
  void OnReady();
  void ServeSoon(uint64_t id);
  void Serve(uint64_t id);
  void Read(Connection& connection);
  void BeginToClose(Connection& connection, std::string_view last_reply) const;
  static void ShutDownOnceEstablished(Connection& connection);
  // Ends the connection at once, and logs why. `error` is a reply.
  void Drop(Connection& connection, std::string_view error);
  void DropUnlessReadSoon(uint64_t id);
  void TickLater();
  void Tick();

  const std::unique_ptr<Listener> listener_;
  const std::unique_ptr<Listener> cluster_listener_;
  const int descriptor_limit_;
  const CredentialsFactory& credentials_;
  redis::Service& service_;
  Logger& logger_;
  LogLimit log_limit_{1};
  Executor& executor_;
  const Descriptor epoll_;
  // The watcher waits here, for `epoll_` and `stop_`. `epoll_` fires once, until it is armed again.
  const Descriptor watched_;
  const Descriptor stop_;
  absl::node_hash_map<uint64_t, Connection> connections_;
  uint64_t last_id_ = 0;
  std::vector<uint64_t> due_;
  // There is a tick every second while there are connections.
  int64_t ticks_ = 0;
  bool awaits_tick_ = false;
  std::deque<uint64_t> anonymous_;  // at the last tick, and open for a second; the oldest first
  std::string buffer_ = std::string(redis::RedisConnection::kReceiveBytesMax, '\0');
  std::thread watcher_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_REDIS_ENDPOINT_H_
