#include "server/rpc/connection_input.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace flotilla::server {
namespace {

// gRPC's limit on the headers of a call.
constexpr size_t kGrpcHeaderBytes = 8 << 10;
// gRPC's flow control lets this much arrive for a stream that is not being read.
constexpr size_t kLargestStreamWindow = 32 << 20;
// For pings and settings, in bytes a second.
constexpr uint64_t kAnonymousUpkeep = 256;
constexpr uint64_t kLoggedInUpkeep = 64 << 10;

}  // namespace

void ConnectionInput::OnCallEnded() {
  --calls_;
  if (is_logged_in_) explained_ += kGrpcHeaderBytes;
}

// The addition is for HTTP/2 frames and TLS records.
void ConnectionInput::OnMessage(size_t bytes) {
  explained_ += bytes + (is_logged_in_ ? bytes / 16 + 256 : bytes / 256);
}

void ConnectionInput::Update(SocketTraffic traffic, MonoTime now) {
  const SocketTraffic before = std::exchange(traffic_, traffic);
  const auto millis =
      static_cast<uint64_t>((now - std::exchange(updated_, now)) / std::chrono::milliseconds(1));
  // Silence earns no more than a second's worth, or a connection could save up for a burst.
  uint64_t explained = std::exchange(explained_, 0) +
                       std::min<uint64_t>(millis, 1000) *
                           (is_logged_in_ ? kLoggedInUpkeep : kAnonymousUpkeep) / 1000;
  // A client acknowledges what it is sent with window updates.
  if (is_logged_in_) explained += (traffic.sent - before.sent) / 32;
  if (std::exchange(has_dropped_, false) && is_logged_in_) {
    explained += max_message_bytes_;
    dropping_until_ = now + std::chrono::seconds(1);
  }
  const int64_t least = now < dropping_until_ ? -static_cast<int64_t>(max_message_bytes_) : 0;
  unexplained_ = std::max(
      least, unexplained_ + static_cast<int64_t>(traffic.received - before.received - explained));
}

size_t ConnectionInput::held() const {
  return static_cast<size_t>(std::max<int64_t>(unexplained_, 0)) +
         (is_logged_in_ ? 0 : calls_ * kCallBytes);
}

size_t ConnectionInput::limit() const {
  const size_t of_call =
      max_message_bytes_ + max_message_bytes_ / 16 + (is_logged_in_ ? kLargestStreamWindow : 0);
  return std::max<size_t>(calls_, 1) * of_call;
}

}  // namespace flotilla::server
