// Listens on a port, at all addresses of its host, and lets connections in, in gRPC's place. gRPC's
// own listener shares a port silently with another process (SO_REUSEPORT), does not say why it
// cannot bind, and at its first accept without a free descriptor stops listening for ever; this one
// does none of that, and turns connections away before descriptors run out.
#ifndef FLOTILLA_SERVER_NET_LISTENER_H_
#define FLOTILLA_SERVER_NET_LISTENER_H_

#include <atomic>
#include <functional>
#include <memory>
#include <thread>
#include <vector>

#include "absl/status/statusor.h"
#include "base/metrics.h"
#include "server/config/value_text.h"
#include "server/net/bound_sockets.h"
#include "server/net/descriptor.h"

namespace flotilla::server {

class Listener {
 public:
  struct Options {
    // The kernel hands out the lowest free descriptor, so one at or above this number says how many
    // are open; such a connection is closed at once.
    int descriptor_limit = 1024;
    Counter* accepted = nullptr;
    Counter* turned_away = nullptr;
  };
  // Takes ownership of a connected socket, non-blocking and without Nagle's delay.
  using Welcome = std::function<void(int fd)>;

  // Binds and listens; connections wait in the backlog until Open. Fails as server::Listen does.
  static absl::StatusOr<std::unique_ptr<Listener>> Listen(const Address& address, Options options);
  // Closes.
  ~Listener();

  // As bound: with the port that was given for port 0.
  const Address& address() const { return bound_.address; }
  // Where it does not listen, though the host has these addresses too.
  const std::vector<BoundSockets::Missing>& missing() const { return bound_.missing; }

  // Starts a thread that calls `welcome`. At most once.
  void Open(Welcome welcome);
  // Stops listening and joins the thread. Idempotent.
  void Close();

 private:
  Listener(BoundSockets bound, Options options, Descriptor wake, Descriptor spare);

  void Run();
  void AcceptAll(const Descriptor& listener);
  // With no descriptor left even to refuse with: gives up the spare one for a moment.
  void TurnOneAway(const Descriptor& listener);

  BoundSockets bound_;
  const Options options_;
  Descriptor wake_;
  Descriptor spare_;
  Welcome welcome_;
  std::atomic<bool> closing_ = false;
  std::thread thread_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NET_LISTENER_H_
