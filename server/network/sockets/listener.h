// Listener accepts connections on one port, at all addresses of its host. It replaces gRPC's
// listener, which silently shares a port with another process (SO_REUSEPORT), hides why a bind
// failed, and stops listening forever once an accept runs out of descriptors. Listener also rejects
// connections before descriptors run out.
#ifndef FLOTILLA_SERVER_NETWORK_SOCKETS_LISTENER_H_
#define FLOTILLA_SERVER_NETWORK_SOCKETS_LISTENER_H_

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <string_view>
#include <thread>
#include <vector>

#include "absl/status/statusor.h"
#include "base/metrics.h"
#include "base/posix/posix_clock.h"
#include "server/core/codec/value_text.h"
#include "server/network/sockets/bound_sockets.h"
#include "server/network/sockets/dead_hosts.h"
#include "server/network/sockets/descriptor.h"

namespace flotilla::server {

class Listener {
 public:
  struct Options {
    // The listener closes a new connection at once if its descriptor is at or above this number.
    // The kernel assigns the lowest free descriptor, so the number shows how many are open.
    int descriptor_limit = 1024;
    Counter* accepted = nullptr;
    Counter* turned_away = nullptr;
    // Is sent, in plain text, to a connection beyond the limit. It outlives the listener.
    std::string_view refusal;
    Duration dead_host_timeout = std::chrono::minutes(1);  // for WatchHost
  };
  // Takes ownership of a connected socket, non-blocking and without Nagle's delay.
  using Welcome = std::function<void(int fd)>;

  // Binds and listens; connections wait in the backlog until Open. Fails as server::Listen does.
  static absl::StatusOr<std::unique_ptr<Listener>> Listen(const Address& address, Options options);
  // Closes.
  ~Listener();

  // The bound address. For port 0 it has the port that the kernel assigned.
  const Address& address() const { return bound_.address; }
  // The host's addresses that the listener could not bind.
  const std::vector<BoundSockets::Missing>& missing() const { return bound_.missing; }

  // Starts a thread that calls `welcome`. At most once.
  void Open(Welcome welcome);
  // Like Open, but welcomes a connection only once it has sent something, within ten seconds.
  void OpenToSpeakers(Welcome welcome);
  // Counts a connection that was welcomed, and then turned away all the same. Thread-safe.
  void CountRefusal() const;
  // Until Close, resets the connection if its other host stops answering. Call it once a welcomed
  // socket has its final descriptor. Thread-safe.
  void WatchHost(int socket) { dead_hosts_.Add(socket); }
  // Resets all those connections, also after Close. Thread-safe.
  void ResetWatched() { dead_hosts_.ResetAll(); }
  // Stops listening and joins the thread. Idempotent.
  void Close();

 private:
  Listener(BoundSockets bound, Options options, Descriptor wake, Descriptor spare);

  struct Silent {
    Descriptor socket;
    MonoTime until;
  };

  void Run();
  void AcceptAll(const Descriptor& listener);
  // Rejects a connection when descriptors have run out, by briefly releasing the spare one.
  void TurnOneAway(const Descriptor& listener);

  BoundSockets bound_;
  const Options options_;
  Descriptor wake_;
  Descriptor spare_;
  Welcome welcome_;
  bool awaits_speech_ = false;
  std::vector<Silent> silent_;
  DeadHostWatch dead_hosts_{options_.dead_host_timeout};
  PosixClock clock_;
  std::atomic<bool> closing_ = false;
  std::thread thread_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_SOCKETS_LISTENER_H_
