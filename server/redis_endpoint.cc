#include "server/redis_endpoint.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

#include <array>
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
void Write(ClientSocket& socket, redis::RedisConnection& protocol) {
  while (!protocol.output().empty()) {
    const std::string_view output = protocol.output();
    const ClientSocket::Transfer sent = socket.Write(output);
    if (sent.bytes == 0 && !sent.has_ended) return;
    if (sent.has_ended) ::shutdown(socket.fd(), SHUT_WR);
    protocol.OnSent(sent.has_ended ? output.size() : sent.bytes);
  }
}

enum Wake : uint64_t { kSockets, kStop };

}  // namespace

RedisEndpoint::RedisEndpoint(std::unique_ptr<Listener> listener,
                             const CredentialsFactory& credentials, redis::Service& service)
    : listener_(std::move(listener)),
      credentials_(credentials),
      service_(service),
      executor_(service.gateway.executor()),
      epoll_(::epoll_create1(EPOLL_CLOEXEC)),
      watched_(::epoll_create1(EPOLL_CLOEXEC)),
      stop_(::eventfd(0, EFD_CLOEXEC)) {
  FLOTILLA_CHECK(Control(watched_, EPOLL_CTL_ADD, stop_, EPOLLIN, kStop));
  Arm(EPOLL_CTL_ADD);
  watcher_ = std::thread([this] { Watch(); });
  listener_->Open([this](int fd) {
    executor_.Post([this, socket = Descriptor(fd)]() mutable { Welcome(std::move(socket)); });
  });
}

RedisEndpoint::~RedisEndpoint() {
  listener_->Close();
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

void RedisEndpoint::Welcome(Descriptor socket) {
  const uint64_t id = ++last_id_;
  if (!Control(epoll_, EPOLL_CTL_ADD, socket, EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET, id))
    return;
  const int on = 1;
  ::setsockopt(socket.get(), SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
  ClientSocket client(std::move(socket), credentials_,
                      {"-ERR this port requires TLS\r\n",
                       "-ERR this port requires TLS with a client certificate\r\n"});
  auto protocol = std::make_shared<redis::RedisConnection>(service_, client.address(),
                                                           [this, id] { ServeSoon(id); });
  connections_.emplace(id, Connection{std::move(client), std::move(protocol)});
}

void RedisEndpoint::OnReady() {
  std::array<epoll_event, 256> events;
  const int count = ::epoll_wait(epoll_.get(), events.data(), events.size(), 0);
  for (int i = 0; i < count; ++i) {
    const uint64_t id = events[i].data.u64;
    Connection& connection = connections_.at(id);
    connection.may_read = !connection.has_read_all;
    connection.peer_has_closed |= (events[i].events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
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
  redis::RedisConnection& protocol = *connection.protocol;
  if (connection.may_read && protocol.WantsInput()) Read(connection);
  Write(connection.socket, protocol);
  if (protocol.IsIdle() && (connection.has_read_all || protocol.quits())) {
    connection.socket.Shutdown();
    connections_.erase(found);
  } else if (connection.may_read && protocol.WantsInput()) {
    ServeSoon(id);
  }
}

void RedisEndpoint::Read(Connection& connection) {
  const auto [size, has_ended] = connection.socket.Read(buffer_);
  connection.has_read_all = has_ended;
  connection.may_read =
      !has_ended && (size == buffer_.size() || (size > 0 && connection.peer_has_closed));
  if (size == 0) return;
  if (!std::exchange(connection.has_spoken, true)) {
    if (const auto client = connection.socket.Certified()) {
      connection.protocol->SetCertifiedUser(client->name, client->end);
    }
  }
  connection.protocol->Receive({buffer_.data(), size});
}

}  // namespace flotilla::server
