#include "server/network/redis_endpoint.h"

#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <optional>
#include <span>
#include <utility>

#include "base/check.h"

namespace flotilla::server {

namespace {

bool Control(const Descriptor& epoll, int operation, const Descriptor& file, uint32_t events,
             uint64_t id) {
  epoll_event event{.events = events, .data = {.u64 = id}};
  return ::epoll_ctl(epoll.get(), operation, file.get(), &event) == 0;
}

// The commands of a client that has gone still run, and their replies are dropped.
void Write(ClientSocket& socket, redis::RedisConnection& protocol, redis::Traffic& traffic) {
  while (!protocol.output().empty()) {
    const std::string_view output = protocol.output();
    const ClientSocket::Transfer sent = socket.Write(output);
    traffic.bytes_sent += sent.bytes;
    if (sent.bytes == 0 && !sent.has_ended) return;
    if (sent.has_ended) ::shutdown(socket.fd(), SHUT_WR);
    protocol.OnSent(sent.has_ended ? output.size() : sent.bytes);
  }
}

constexpr ClientSocket::Hints kTlsHints = {
    "-ERR this port requires TLS\r\n", "-ERR this port requires TLS with a client certificate\r\n"};

// A closing connection gets two to three seconds.
constexpr int64_t kTicksToClose = 3;
constexpr Duration kTimeToReadRest = std::chrono::milliseconds(500);

enum Wake : uint64_t { kSockets, kStop };

}  // namespace

RedisEndpoint::RedisEndpoint(std::unique_ptr<Listener> listener,
                             std::unique_ptr<Listener> cluster_listener, int descriptor_limit,
                             const CredentialsFactory& credentials, redis::Service& service,
                             Logger& logger)
    : listener_(std::move(listener)),
      cluster_listener_(std::move(cluster_listener)),
      descriptor_limit_(descriptor_limit),
      credentials_(credentials),
      service_(service),
      logger_(logger),
      executor_(service.gateway.executor()),
      epoll_(::epoll_create1(EPOLL_CLOEXEC)),
      watched_(::epoll_create1(EPOLL_CLOEXEC)),
      stop_(::eventfd(0, EFD_CLOEXEC)) {
  FLOTILLA_CHECK(Control(watched_, EPOLL_CTL_ADD, stop_, EPOLLIN, kStop));
  Arm(EPOLL_CTL_ADD);
  watcher_ = std::thread([this] { Watch(); });
  Open(*listener_, /*is_cluster_port=*/false);
  if (cluster_listener_ != nullptr) Open(*cluster_listener_, /*is_cluster_port=*/true);
}

void RedisEndpoint::Open(Listener& listener, bool is_cluster_port) {
  listener.Open([this, is_cluster_port](int fd) {
    executor_.Post([this, is_cluster_port, socket = Descriptor(fd)]() mutable {
      Welcome(std::move(socket), is_cluster_port);
    });
  });
}

RedisEndpoint::~RedisEndpoint() {
  listener_->Close();
  if (cluster_listener_ != nullptr) cluster_listener_->Close();
  ::eventfd_write(stop_.get(), 1);
  watcher_.join();
}

void RedisEndpoint::Arm(int operation) {
  FLOTILLA_CHECK(Control(watched_, operation, epoll_, EPOLLIN | EPOLLONESHOT, kSockets));
}

void RedisEndpoint::Watch() {
  while (true) {
    epoll_event event{};
    if (::epoll_wait(watched_.get(), &event, 1, -1) != 1) continue;
    if (event.data.u64 == kStop) return;
    executor_.Post([this] { OnReady(); });
  }
}

bool RedisEndpoint::Connection::IsAnonymous() const {
  return protocol == nullptr || socket.AwaitsHandshake() || protocol->NeedsLogin();
}

size_t RedisEndpoint::Connection::BytesWanted() const {
  return protocol == nullptr ? redis::RedisConnection::kReceiveBytesMax : protocol->BytesWanted();
}

void RedisEndpoint::Welcome(Descriptor socket, bool on_cluster_port) {
  const bool has_room = MakeRoomFor(socket);
  const uint64_t id = ++last_id_;
  if (!Control(epoll_, EPOLL_CTL_ADD, socket, EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET, id))
    return;
  listener_->WatchHost(socket.get());
  Connection connection{.socket = ClientSocket(std::move(socket), credentials_, kTlsHints),
                        .since_tick = ticks_};
  if (has_room) {
    connection.protocol = std::make_shared<redis::RedisConnection>(
        service_, connection.socket.address(), [this, id] { ServeSoon(id); }, on_cluster_port);
  } else {
    listener_->CountRefusal();
    Drop(connection, kTooManyClients);
  }
  connections_.emplace(id, std::move(connection));
  TickLater();
}

bool RedisEndpoint::MakeRoomFor(Descriptor& socket) {
  while (socket.get() >= descriptor_limit_) {
    Descriptor lowest(::fcntl(socket.get(), F_DUPFD_CLOEXEC, 0));
    if (lowest.get() >= 0 && lowest.get() < descriptor_limit_) {
      socket = std::move(lowest);
    } else if (!EvictAnonymous()) {
      return false;
    }
  }
  return true;
}

bool RedisEndpoint::EvictAnonymous() {
  while (!anonymous_.empty()) {
    const auto found = connections_.find(anonymous_.front());
    anonymous_.pop_front();
    if (found == connections_.end() || !found->second.IsAnonymous()) continue;
    if (found->second.protocol != nullptr) Drop(found->second, kTooManyClients);
    ShutDownOnceEstablished(found->second);
    connections_.erase(found);
    return true;
  }
  return false;
}

void RedisEndpoint::OnReady() {
  std::array<epoll_event, 256> events;
  const int count = ::epoll_wait(epoll_.get(), events.data(), events.size(), 0);
  for (int i = 0; i < count; ++i) {
    const uint64_t id = events[i].data.u64;
    // epoll goes on reporting a closed socket while ResetSocket holds a copy of its descriptor.
    const auto found = connections_.find(id);
    if (found == connections_.end()) continue;
    Connection& connection = found->second;
    connection.may_read = !connection.has_read_all;
    connection.peer_has_closed |= (events[i].events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
    if ((events[i].events & EPOLLHUP) != 0 && !std::exchange(connection.is_broken, true))
      DropUnlessReadSoon(id);
    Serve(id);
  }
  // A busy port is looked at again without the watcher, behind the work that it has brought.
  if (count > 0) return executor_.Post([this] { OnReady(); });
  Arm(EPOLL_CTL_MOD);
}

void RedisEndpoint::ServeSoon(uint64_t id) {
  due_.push_back(id);
  if (due_.size() > 1) return;
  executor_.Post([this] {
    for (const uint64_t due : std::exchange(due_, {})) Serve(due);
  });
}

// Reads one buffer at most, so that connections take turns.
void RedisEndpoint::Serve(uint64_t id) {
  const auto found = connections_.find(id);
  if (found == connections_.end()) return;
  Connection& connection = found->second;
  if (connection.may_read) Read(connection);
  if (redis::RedisConnection* const protocol = connection.protocol.get()) {
    if (connection.peer_has_closed || connection.has_read_all) protocol->OnHangUp();
    Write(connection.socket, *protocol, service_.traffic);
    if (const std::optional<redis::Reply>& why = protocol->disconnect_reason()) {
      Drop(connection, *why);
    } else if (protocol->IsIdle() && (connection.has_read_all || protocol->quits())) {
      BeginToClose(connection, "");
    }
  }
  if (connection.protocol == nullptr) {
    ShutDownOnceEstablished(connection);
    if (connection.has_read_all) return connections_.erase(found);
  }
  if (connection.may_read && connection.BytesWanted() > 0) ServeSoon(id);
}

void RedisEndpoint::Read(Connection& connection) {
  const size_t wanted = connection.BytesWanted();
  if (wanted == 0) return;
  const auto [size, has_ended] = connection.socket.Read(std::span(buffer_).first(wanted));
  service_.traffic.bytes_received += size;
  connection.has_read_all = has_ended;
  connection.may_read = !has_ended && (size == wanted || (size > 0 && connection.peer_has_closed));
  if (connection.protocol == nullptr) return;
  // A certificate is a login, also on a connection that a pool has yet to use.
  if (!connection.is_established && (size > 0 || connection.socket.IsEstablished())) {
    connection.is_established = true;
    if (const auto client = connection.socket.Certified()) {
      connection.protocol->SetCertifiedUser(client->name, client->end);
    }
  }
  if (size > 0) connection.protocol->Receive({buffer_.data(), size});
}

void RedisEndpoint::BeginToClose(Connection& connection, std::string_view last_reply) const {
  connection.protocol.reset();
  connection.last_reply = last_reply;
  connection.since_tick = ticks_;
}

void RedisEndpoint::ShutDownOnceEstablished(Connection& connection) {
  if (!connection.socket.IsEstablished() || std::exchange(connection.has_shut_down, true)) return;
  if (!connection.last_reply.empty()) connection.socket.Write(connection.last_reply);
  connection.socket.Shutdown();
}

void RedisEndpoint::Drop(Connection& connection, std::string_view error) {
  if (const std::optional<uint64_t> left_out = log_limit_.Admit(service_.gateway.clock().Now())) {
    const size_t text = error.find(' ') + 1;
    logger_.Warning("redis_connection_dropped",
                    {{"address", connection.socket.address()},
                     {"why", error.substr(text, error.find('\r') - text)},
                     {"left_out", *left_out}});
  }
  if (connection.protocol != nullptr) {
    // Behind a part of a reply, the error would read as data.
    if (!connection.protocol->output().empty() || connection.protocol->quits()) error = "";
    connection.protocol->Abort();
  }
  BeginToClose(connection, error);
}

// The commands of a client that has gone still run. But its socket can hold megabytes of them.
void RedisEndpoint::DropUnlessReadSoon(uint64_t id) {
  executor_.PostAt(service_.gateway.clock().Now() + kTimeToReadRest, [this, id] {
    const auto found = connections_.find(id);
    if (found == connections_.end()) return;
    Connection& connection = found->second;
    if (connection.protocol == nullptr || connection.has_read_all) return;
    Drop(connection, "-ERR the client has gone, and the rest of its pipeline has not run\r\n");
  });
}

void RedisEndpoint::TickLater() {
  if (connections_.empty() || std::exchange(awaits_tick_, true)) return;
  executor_.PostAt(service_.gateway.clock().Now() + std::chrono::seconds(1), [this] { Tick(); });
}

void RedisEndpoint::Tick() {
  awaits_tick_ = false;
  ++ticks_;
  anonymous_.clear();
  for (auto next = connections_.begin(); next != connections_.end();) {
    const auto current = next++;
    auto& [id, connection] = *current;
    const int64_t age = ticks_ - connection.since_tick;
    if (connection.protocol == nullptr && age >= kTicksToClose) {
      connections_.erase(current);
      continue;
    }
    if (age > 1 && connection.socket.fd() < descriptor_limit_ && connection.IsAnonymous())
      anonymous_.push_back(id);
    if (connection.protocol == nullptr) continue;
    if (const auto error = connection.protocol->Tick(connection.socket.AwaitsHandshake()))
      Drop(connection, *error);
    // Room in a budget comes without an event, and so does a little room in the socket.
    ServeSoon(id);
  }
  std::ranges::sort(anonymous_);
  redis::Traffic& traffic = service_.traffic;
  const uint64_t before = std::exchange(traffic.commands_at_tick, service_.commands);
  // Without connections the ticks stop, and the last rate would stay.
  traffic.commands_per_second = connections_.empty() ? 0 : service_.commands - before;
  TickLater();
}

}  // namespace flotilla::server
