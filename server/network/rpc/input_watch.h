// Counts what gRPC holds for the connections of one port in the input budget, and stops a
// connection that sends a message beyond the limit. When the budget is full, it stops a
// connection that holds much (docs/security.md#memory).
#ifndef FLOTILLA_SERVER_NETWORK_RPC_INPUT_WATCH_H_
#define FLOTILLA_SERVER_NETWORK_RPC_INPUT_WATCH_H_

#include <sys/epoll.h>

#include <atomic>
#include <cstdint>
#include <future>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "base/mutex.h"
#include "grpc/grpc.h"
#include "server/core/access/input_budget.h"
#include "server/network/rpc/connection_input.h"
#include "server/network/rpc/grpc_loop.h"

namespace flotilla::server {

// gRPC owns the socket, and closes it without notice.
struct WatchedConnection {
  const int fd;
  const uint64_t cookie;  // tells the socket from a later one with the same descriptor
  const std::string address;
  ConnectionInput input;
  InputReservation reservation;
  absl::flat_hash_set<grpc_call*> reading;  // the calls that wait for a message
  bool is_closing = false;
};

// Lives on the loop, in a shared_ptr.
class InputWatch : public std::enable_shared_from_this<InputWatch> {
 public:
  // Without a budget, which outlives the watch, the port gets one of its own.
  InputWatch(GrpcLoop& loop, InputBudget* budget, size_t max_message_bytes);
  ~InputWatch();

  // Thread-safe, as are the next two.
  void Start();
  // Call it before gRPC gets the socket.
  void Add(int fd);
  InputBudget& budget() { return budget_; }

  // Takes gRPC's name for a call's peer. Returns null if the connection is gone.
  std::shared_ptr<WatchedConnection> Find(std::string_view peer);
  // Gives the connection a user's limits at once, because the next sweep may be late.
  void LogIn(WatchedConnection& connection);

 private:
  using Connection = std::shared_ptr<WatchedConnection>;

  // The most that a socket may have received before the next sweep looks at it.
  struct Ceiling {
    uint64_t cookie = 0;
    uint64_t received = 0;
  };

  // Runs on a thread of its own. Headers have no flow control, and gRPC keeps the loop for as long
  // as they keep coming, so no sweep can stop them.
  void GuardLoop();
  void TakeArrivals();
  void Remove(int fd);
  void Sweep();
  void Check(const Connection& connection, MonoTime now);
  // Returns false, and changes nothing, if there is no room. Only growing can fail.
  bool Reserve(WatchedConnection& connection, size_t bytes);
  void Stop(WatchedConnection& connection, const std::string& why);

  GrpcLoop& loop_;
  const size_t max_message_bytes_;
  InputBudget own_budget_;
  InputBudget& budget_;
  // The connections' part of the budget. The rest stays free for messages that have arrived.
  const size_t max_reserved_;
  size_t reserved_ = 0;
  // Tells which sockets have had traffic, so that idle connections cost nothing.
  const int epoll_;
  std::vector<epoll_event> events_;

  Mutex mu_;
  std::vector<Connection> arrivals_ ABSL_GUARDED_BY(mu_);
  std::atomic<bool> has_arrivals_ = false;
  absl::flat_hash_map<int, Ceiling> ceilings_ ABSL_GUARDED_BY(mu_);
  std::atomic<uint64_t> sweeps_ = 0;

  // A closed connection stays in these two until its descriptor is used again.
  absl::flat_hash_map<int, Connection> by_fd_;
  absl::flat_hash_map<std::string, Connection> by_address_;
  // The connections that hold a part of the budget or are closing. Each sweep looks at them.
  absl::flat_hash_set<int> holders_;

  std::promise<void> stop_;
  const std::future<void> stopped_ = stop_.get_future();
  std::thread guard_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_RPC_INPUT_WATCH_H_
