// Estimates how much input gRPC holds for one connection.
//
// gRPC 1.51 stores a message, or a block of headers, whole before it checks the size, and shows
// nothing of it meanwhile. The kernel counts what a socket has received, though. What has been
// received and has not been delivered as a message is either held or protocol overhead. Overhead is
// estimated generously once a caller has logged in, and strictly before.
#ifndef FLOTILLA_SERVER_NETWORK_RPC_CONNECTION_INPUT_H_
#define FLOTILLA_SERVER_NETWORK_RPC_CONNECTION_INPUT_H_

#include <cstddef>
#include <cstdint>

#include "base/clock.h"

namespace flotilla::server {

// A socket's totals since it was accepted.
struct SocketTraffic {
  uint64_t received = 0;
  uint64_t sent = 0;
};

// Lives on the loop.
class ConnectionInput {
 public:
  ConnectionInput(size_t max_message_bytes, MonoTime now)
      : max_message_bytes_(max_message_bytes), updated_(now) {}

  // A connection counts as logged in from its first call that is.
  void LogIn() { is_logged_in_ = true; }
  bool is_logged_in() const { return is_logged_in_; }

  void OnCallBegun() { ++calls_; }
  void OnCallEnded();
  void OnMessage(size_t bytes);
  // A read has failed, so gRPC has dropped a part of a message and will drop the rest.
  void OnDropped() { has_dropped_ = true; }
  // All reads have been cancelled.
  void Forget() { unexplained_ = 0; }

  // Brings held() up to date.
  void Update(SocketTraffic traffic, MonoTime now);
  size_t held() const;
  // The most that held() can be while every message is within the size limit.
  size_t limit() const;

 private:
  const size_t max_message_bytes_;
  bool is_logged_in_ = false;
  size_t calls_ = 0;
  SocketTraffic traffic_;
  MonoTime updated_;
  // Negative only until dropping_until_, while the rest of a dropped message may arrive.
  int64_t unexplained_ = 0;
  MonoTime dropping_until_ = MonoTime::min();
  bool has_dropped_ = false;  // and has had no credit for it yet
  // These two are since the last update.
  uint64_t explained_ = 0;
  uint64_t overlapping_headers_ = 0;  // of anonymous calls that ended while another was open
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_RPC_CONNECTION_INPUT_H_
