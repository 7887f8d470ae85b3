#include "server/network/rpc/connection_input.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "server/core/rpc/rpc_service.h"

namespace flotilla::server {
namespace {

// gRPC's limit on the headers of a call.
constexpr size_t kGrpcHeaderBytes = 8 << 10;
// The usual headers and frames of a call without a login, such as a health check.
constexpr size_t kAnonymousHeaderBytes = 512;
// A small call earns more than it sends, which could hide the input of another open call. Such
// calls earn at most this many bytes a second.
constexpr uint64_t kOverlappingHeaderRate = 2 << 10;
// gRPC's flow control lets this much arrive for a stream that is not being read.
constexpr size_t kLargestStreamWindow = 32 << 20;
// For pings and settings, in bytes a second.
constexpr uint64_t kAnonymousUpkeep = 256;
constexpr uint64_t kLoggedInUpkeep = 64 << 10;

}  // namespace

void ConnectionInput::OnCallEnded() {
  --calls_;
  if (is_logged_in_) {
    explained_ += kGrpcHeaderBytes;
  } else if (calls_ == 0) {
    explained_ += kAnonymousHeaderBytes;
  } else {
    overlapping_headers_ += kAnonymousHeaderBytes;
  }
}

// The addition is for HTTP/2 frames and TLS records.
void ConnectionInput::OnMessage(size_t bytes) {
  explained_ += bytes + (is_logged_in_ ? bytes / 16 + 256 : bytes / 256);
}

void ConnectionInput::Update(SocketTraffic traffic, MonoTime now) {
  const SocketTraffic before = std::exchange(traffic_, traffic);
  const Duration elapsed = now - std::exchange(updated_, now);
  // Silence earns no more than a second's worth, or a connection could save up for a burst.
  const uint64_t millis =
      std::min<uint64_t>(static_cast<uint64_t>(elapsed / std::chrono::milliseconds(1)), 1000);
  uint64_t explained = std::exchange(explained_, 0) +
                       millis * (is_logged_in_ ? kLoggedInUpkeep : kAnonymousUpkeep) / 1000;
  explained +=
      std::min(std::exchange(overlapping_headers_, 0), millis * kOverlappingHeaderRate / 1000);
  // A client acknowledges what it is sent with window updates.
  if (is_logged_in_) explained += (traffic.sent - before.sent) / 32;
  // A clean end of a stream fails a read too, so credit for each would hide a message of any size.
  if (now >= dropping_until_ && std::exchange(has_dropped_, false) && is_logged_in_) {
    explained += max_message_bytes_;
    dropping_until_ = now + std::chrono::seconds(1);
  }
  const int64_t least = now < dropping_until_ ? -static_cast<int64_t>(max_message_bytes_) : 0;
  unexplained_ = std::max(
      least, unexplained_ + static_cast<int64_t>(traffic.received - before.received - explained));
}

size_t ConnectionInput::held() const {
  return static_cast<size_t>(std::max<int64_t>(unexplained_, 0)) +
         (is_logged_in_ ? 0 : calls_ * kOpenCallBytes);
}

size_t ConnectionInput::limit() const {
  const size_t of_call =
      max_message_bytes_ + max_message_bytes_ / 16 + (is_logged_in_ ? kLargestStreamWindow : 0);
  return std::max<size_t>(calls_, 1) * of_call;
}

}  // namespace flotilla::server
