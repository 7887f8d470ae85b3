#include "server/network/sockets/listener.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/status_macros.h"

namespace flotilla::server {
namespace {

void IncrementIfSet(Counter* counter) {
  if (counter != nullptr) counter->Add();
}

}  // namespace

absl::StatusOr<std::unique_ptr<Listener>> Listener::Listen(const Address& address,
                                                           Options options) {
  FLOTILLA_ASSIGN_OR_RETURN(BoundSockets bound, server::Listen(address));
  Descriptor wake(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC));
  Descriptor spare(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  if (wake.get() < 0 || spare.get() < 0) {
    return absl::InternalError(
        absl::StrCat("cannot listen on ", FormatValue(address), ": ", std::strerror(errno)));
  }
  return std::unique_ptr<Listener>(
      new Listener(std::move(bound), options, std::move(wake), std::move(spare)));
}

Listener::Listener(BoundSockets bound, Options options, Descriptor wake, Descriptor spare)
    : bound_(std::move(bound)),
      options_(options),
      wake_(std::move(wake)),
      spare_(std::move(spare)) {}

Listener::~Listener() { Close(); }

void Listener::Open(Welcome welcome) {
  FLOTILLA_CHECK(!thread_.joinable());
  welcome_ = std::move(welcome);
  thread_ = std::thread([this] { Run(); });
}

void Listener::OpenToSpeakers(Welcome welcome) {
  awaits_speech_ = true;
  Open(std::move(welcome));
}

void Listener::CountRefusal() const { IncrementIfSet(options_.turned_away); }

void Listener::Close() {
  closing_.store(true);
  ::eventfd_write(wake_.get(), 1);
  if (thread_.joinable()) thread_.join();
  bound_.sockets.clear();
}

void Listener::Run() {
  std::vector<pollfd> events;
  for (const Descriptor& listener : bound_.sockets) {
    events.push_back({listener.get(), POLLIN, 0});
  }
  events.push_back({wake_.get(), POLLIN, 0});
  const size_t own = events.size();
  MonoTime next_sweep;
  while (!closing_.load()) {
    if (clock_.Now() >= next_sweep) {
      dead_hosts_.Sweep();
      next_sweep = clock_.Now() + dead_hosts_.sweep_interval();
    }
    auto wait = std::chrono::ceil<std::chrono::milliseconds>(next_sweep - clock_.Now()).count();
    wait = std::clamp<int64_t>(wait, 0, silent_.empty() ? INT_MAX : 1000);
    events.resize(own);
    for (const Silent& one : silent_) events.push_back({one.socket.get(), POLLIN, 0});
    if (::poll(events.data(), events.size(), static_cast<int>(wait)) < 0) continue;
    for (size_t i = 0; i < silent_.size(); ++i) {
      if (events[own + i].revents != 0) welcome_(silent_[i].socket.Release());
    }
    std::erase_if(silent_, [now = clock_.Now()](const Silent& one) {
      return one.socket.get() < 0 || one.until < now;
    });
    for (size_t i = 0; i < bound_.sockets.size(); ++i) {
      if ((events[i].revents & POLLIN) != 0) AcceptAll(bound_.sockets[i]);
    }
  }
}

void Listener::AcceptAll(const Descriptor& listener) {
  while (!closing_.load()) {
    Descriptor connection(
        ::accept4(listener.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (connection.get() < 0) {
      if (errno == EAGAIN) return;
      // Other errors come from connections that died in the backlog.
      if (errno == EMFILE || errno == ENFILE) TurnOneAway(listener);
      continue;
    }
    if (connection.get() >= options_.descriptor_limit) {
      CountRefusal();
      const std::string_view refusal = options_.refusal;
      if (!refusal.empty()) ::send(connection.get(), refusal.data(), refusal.size(), MSG_NOSIGNAL);
      continue;
    }
    const int on = 1;
    ::setsockopt(connection.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    IncrementIfSet(options_.accepted);
    if (awaits_speech_) {
      silent_.push_back({std::move(connection), clock_.Now() + std::chrono::seconds(10)});
    } else {
      welcome_(connection.Release());
    }
  }
}

void Listener::TurnOneAway(const Descriptor& listener) {
  spare_ = Descriptor();
  const Descriptor refused(::accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC));
  if (refused.get() >= 0) {
    IncrementIfSet(options_.turned_away);
  } else {
    // Another thread was faster to take the spare descriptor; waiting beats spinning.
    ::poll(nullptr, 0, 10);
  }
  spare_ = Descriptor(::open("/dev/null", O_RDONLY | O_CLOEXEC));
}

}  // namespace flotilla::server
