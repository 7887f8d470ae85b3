#include "server/network/rpc/input_watch.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "server/core/rpc/rpc_service.h"
#include "server/network/rpc/socket_reset.h"

namespace flotilla::server {
namespace {

// A sender can exceed its limit by what the node reads in this time, some tens of megabytes.
constexpr Duration kSweepInterval = std::chrono::milliseconds(25);
// HTTP/2's first window and one call, so that a full budget keeps nobody from logging in.
constexpr size_t kUncountedOfConnection = (64 << 10) + kOpenCallBytes;
// Stopping a connection that holds less makes little room, and fails ordinary requests.
constexpr size_t kLeastOfPreferredVictim = 1 << 20;

// The loop counts as held up once it has made no sweep for this long.
constexpr Duration kGuardInterval = std::chrono::milliseconds(200);
// What may arrive meanwhile. Flow control keeps a user's messages below it.
constexpr uint64_t kAnonymousBurst = 2 << 20;
constexpr uint64_t kLoggedInBurst = 64 << 20;

std::optional<SocketTraffic> TrafficOf(int fd) {
  // The C library's tcp_info ends before the kernel's tcpi_bytes_acked and tcpi_bytes_received.
  struct {
    std::array<uint64_t, 15> earlier_fields;
    uint64_t bytes_acked;
    uint64_t bytes_received;
  } info{};
  socklen_t size = sizeof(info);
  if (::getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return std::nullopt;
  return SocketTraffic{.received = info.bytes_received, .sent = info.bytes_acked};
}

// "host:port", without brackets or a zone. Like gRPC, it shows a mapped IPv4 address as IPv4.
std::string RemoteAddressOf(int fd) {
  union {
    sockaddr any;
    sockaddr_in v4;
    sockaddr_in6 v6;
  } peer{};
  socklen_t size = sizeof(peer);
  if (::getpeername(fd, &peer.any, &size) != 0) return "";
  std::array<char, INET6_ADDRSTRLEN> host{};
  if (peer.any.sa_family == AF_INET) {
    ::inet_ntop(AF_INET, &peer.v4.sin_addr, host.data(), host.size());
    return absl::StrCat(host.data(), ":", ntohs(peer.v4.sin_port));
  }
  if (IN6_IS_ADDR_V4MAPPED(&peer.v6.sin6_addr)) {
    ::inet_ntop(AF_INET, &peer.v6.sin6_addr.s6_addr[12], host.data(), host.size());
  } else {
    ::inet_ntop(AF_INET6, &peer.v6.sin6_addr, host.data(), host.size());
  }
  return absl::StrCat(host.data(), ":", ntohs(peer.v6.sin6_port));
}

// The same of "ipv4:host:port" or "ipv6:%5Bhost%25zone%5D:port".
std::string RemoteAddressOf(std::string_view peer) {
  peer.remove_prefix(peer.find(':') + 1);
  constexpr std::string_view kBracket = "%5B";
  if (!peer.starts_with(kBracket)) return std::string(peer);
  peer.remove_prefix(kBracket.size());
  return std::string(peer.substr(0, peer.find('%'))).append(peer.substr(peer.rfind(':')));
}

size_t CountedBytesOf(const WatchedConnection& connection) {
  return std::max(connection.input.held(), kUncountedOfConnection) - kUncountedOfConnection;
}

// The highest rank gives way first. A user's pending read can be cancelled with a clear error.
// Without one the socket must be reset, which leaves the outcome of its writes unknown.
std::pair<bool, size_t> VictimRankOf(const WatchedConnection& connection) {
  const size_t bytes = CountedBytesOf(connection);
  const bool needs_user_reset = connection.input.is_logged_in() && connection.reading.empty();
  return {!needs_user_reset && bytes >= kLeastOfPreferredVictim, bytes};
}

}  // namespace

InputWatch::InputWatch(GrpcLoop& loop, InputBudget* budget, size_t max_message_bytes)
    : loop_(loop),
      max_message_bytes_(max_message_bytes),
      own_budget_(8 * max_message_bytes),
      budget_(budget != nullptr ? *budget : own_budget_),
      max_reserved_(budget_.limit(InputShare::kLoggedIn) / 4 * 3),
      epoll_(::epoll_create1(EPOLL_CLOEXEC)) {
  FLOTILLA_CHECK(epoll_ >= 0);
  guard_ = std::thread([this] { GuardLoop(); });
}

InputWatch::~InputWatch() {
  stop_.set_value();
  guard_.join();
  ::close(epoll_);
}

void InputWatch::GuardLoop() {
  uint64_t seen = 0;
  while (stopped_.wait_for(kGuardInterval) == std::future_status::timeout) {
    const uint64_t sweeps = sweeps_;
    if (std::exchange(seen, sweeps) != sweeps) continue;
    MutexLock lock(mu_);
    for (const auto& [fd, ceiling] : ceilings_) {
      const std::optional<SocketTraffic> traffic = TrafficOf(fd);
      if (traffic.has_value() && traffic->received > ceiling.received)
        ResetSocket(fd, ceiling.cookie);
    }
  }
}

void InputWatch::Start() {
  loop_.executor().Post([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->Sweep();
  });
}

void InputWatch::Add(int fd) {
  auto connection = std::make_shared<WatchedConnection>(
      WatchedConnection{.fd = fd,
                        .cookie = CookieOf(fd),
                        .address = RemoteAddressOf(fd),
                        .input = ConnectionInput(max_message_bytes_, loop_.clock().Now()),
                        .reservation = InputReservation(budget_, InputShare::kAnonymous),
                        .reading = {}});
  {
    MutexLock lock(mu_);
    ceilings_[fd] = {connection->cookie, kAnonymousBurst};
    arrivals_.push_back(std::move(connection));
    has_arrivals_ = true;
  }
  // epoll reports an edge only if the socket is still ready, and gRPC has read it dry by then.
  // Asking for room to write as well keeps it ready.
  epoll_event event{.events = EPOLLIN | EPOLLOUT | EPOLLET, .data = {.fd = fd}};
  if (::epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &event) != 0) ::shutdown(fd, SHUT_RDWR);
}

std::shared_ptr<WatchedConnection> InputWatch::Find(std::string_view peer) {
  TakeArrivals();
  const auto found = by_address_.find(RemoteAddressOf(peer));
  return found == by_address_.end() ? nullptr : found->second;
}

void InputWatch::LogIn(WatchedConnection& connection) {
  if (connection.input.is_logged_in()) return;
  connection.input.LogIn();
  MutexLock lock(mu_);
  Ceiling& ceiling = ceilings_[connection.fd];
  if (ceiling.cookie == connection.cookie) ceiling.received += kLoggedInBurst - kAnonymousBurst;
}

void InputWatch::TakeArrivals() {
  if (!has_arrivals_) return;
  MutexLock lock(mu_);
  has_arrivals_ = false;
  for (const Connection& connection : std::exchange(arrivals_, {})) {
    Remove(connection->fd);
    by_fd_[connection->fd] = connection;
    by_address_[connection->address] = connection;
  }
}

void InputWatch::Remove(int fd) {
  const auto removed = by_fd_.extract(fd);
  if (removed.empty()) return;
  const Connection& connection = removed.mapped();
  Reserve(*connection, 0);
  holders_.erase(fd);
  const auto found = by_address_.find(connection->address);
  if (found != by_address_.end() && found->second == connection) by_address_.erase(found);
}

void InputWatch::Sweep() {
  ++sweeps_;
  absl::flat_hash_set<int> due = holders_;
  TakeArrivals();
  events_.resize(by_fd_.size() + 1);
  const int count = ::epoll_wait(epoll_, events_.data(), static_cast<int>(events_.size()), 0);
  for (int i = 0; i < count; ++i) due.insert(int{events_[i].data.fd});
  // An event may be of a connection that has arrived since.
  TakeArrivals();
  const MonoTime now = loop_.clock().Now();
  // These were stopped in the last sweep, and their clients have had time to read why.
  for (const int fd : due) {
    const auto found = by_fd_.find(fd);
    if (found == by_fd_.end() || !found->second->is_closing) continue;
    ResetSocket(fd, found->second->cookie);
    Remove(fd);
  }
  for (const int fd : due) {
    const auto found = by_fd_.find(fd);
    if (found != by_fd_.end() && !found->second->is_closing) Check(Connection(found->second), now);
  }
  // The sweeps of all ports fall on the same times, so an idle node wakes once for them.
  const MonoTime next((now.time_since_epoch() / kSweepInterval + 1) * kSweepInterval);
  loop_.executor().PostAt(next, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->Sweep();
  });
}

void InputWatch::Check(const Connection& connection, MonoTime now) {
  const std::optional<SocketTraffic> traffic = TrafficOf(connection->fd);
  if (!traffic.has_value() || CookieOf(connection->fd) != connection->cookie) {
    return Remove(connection->fd);
  }
  ConnectionInput& input = connection->input;
  {
    MutexLock lock(mu_);
    Ceiling& ceiling = ceilings_[connection->fd];
    if (ceiling.cookie == connection->cookie) {
      ceiling.received =
          traffic->received + (input.is_logged_in() ? kLoggedInBurst : kAnonymousBurst);
    }
  }
  InputReservation& reservation = connection->reservation;
  input.Update(*traffic, now);
  if (input.is_logged_in()) FLOTILLA_CHECK(reservation.MoveTo(InputShare::kLoggedIn));
  if (input.held() > input.limit()) {
    return Stop(*connection, absl::StrCat("a message is larger than the limit of ",
                                          max_message_bytes_, " bytes"));
  }
  while (!Reserve(*connection, CountedBytesOf(*connection))) {
    WatchedConnection* victim = connection.get();
    for (const int fd : holders_) {
      WatchedConnection& other = *by_fd_.at(fd);
      // Those who have logged in never give way to those who have not.
      const bool may_give_way = input.is_logged_in() || !other.input.is_logged_in();
      if (may_give_way && other.reservation.bytes() > 0 &&
          VictimRankOf(other) > VictimRankOf(*victim)) {
        victim = &other;
      }
    }
    Stop(*victim, victim->input.is_logged_in()
                      ? "the node has no room for more input (request.max-input-size)"
                      : "the node has no room for more input of callers that have not logged in");
    if (victim == connection.get()) return;
  }
  if (reservation.bytes() > 0) {
    holders_.insert(connection->fd);
  } else {
    holders_.erase(connection->fd);
  }
}

bool InputWatch::Reserve(WatchedConnection& connection, size_t bytes) {
  const size_t total = reserved_ - connection.reservation.bytes() + bytes;
  if (total > max_reserved_ || !connection.reservation.Resize(bytes)) return false;
  reserved_ = total;
  return true;
}

void InputWatch::Stop(WatchedConnection& connection, const std::string& why) {
  for (grpc_call* const call : connection.reading) {
    grpc_call_cancel_with_status(call, GRPC_STATUS_RESOURCE_EXHAUSTED, why.c_str(), nullptr);
  }
  connection.input.Forget();
  Reserve(connection, 0);
  // The bytes may lie elsewhere than in those calls, where only closing frees them.
  connection.is_closing = !connection.input.is_logged_in() || connection.reading.empty();
  holders_.insert(connection.fd);
}

}  // namespace flotilla::server
