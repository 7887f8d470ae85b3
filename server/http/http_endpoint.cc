#include "server/http/http_endpoint.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <thread>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/check.h"
#include "base/mutex.h"
#include "base/posix/posix_clock.h"
#include "server/http/http_connection.h"

namespace flotilla::server {
namespace {

constexpr size_t kMaxConnections = 64;

class Endpoint : public HttpEndpoint {
 public:
  Endpoint(std::unique_ptr<Listener> listener, const CredentialsFactory& credentials)
      : address_(listener->address()),
        listener_(std::move(listener)),
        credentials_(credentials),
        wake_(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)) {}
  ~Endpoint() override { Stop(); }

  const Address& address() const override { return address_; }

  void Serve(std::map<std::string, HttpPage> pages, HttpHandler others) override {
    FLOTILLA_CHECK(!thread_.joinable());
    pages_ = std::move(pages);
    others_ = std::move(others);
    thread_ = std::thread([this] { Run(); });
    listener_->Open([this](int fd) { Welcome(Descriptor(fd)); });
  }

  void Stop() override {
    listener_->Close();
    stopping_.store(true);
    ::eventfd_write(wake_.get(), 1);
    if (thread_.joinable()) thread_.join();
  }

 private:
  using Replies = std::map<uint64_t, std::function<HttpReply()>>;

  // On the listener's thread.
  void Welcome(Descriptor connection) {
    MutexLock lock(mu_);
    // In a flood, the listener accepts connections faster than the endpoint serves them.
    if (arrived_.size() >= kMaxConnections) arrived_.erase(arrived_.begin());
    arrived_.push_back(std::move(connection));
    ::eventfd_write(wake_.get(), 1);
  }

  void Run() {
    while (!stopping_.load()) {
      Wait();
      TakeArrived();
      std::erase_if(connections_,
                    [now = clock_.Now()](const auto& one) { return one.second.IsOver(now); });
    }
    connections_.clear();
  }

  // Waits for socket events and handles them.
  void Wait() {
    constexpr int kDeadlineCheckMs = 100;
    std::vector<pollfd> events = {{wake_.get(), POLLIN, 0}};
    for (const auto& [id, one] : connections_)
      events.push_back({one.socket().fd(), one.events(), 0});
    if (::poll(events.data(), events.size(), connections_.empty() ? -1 : kDeadlineCheckMs) <= 0)
      return;
    eventfd_t ignored = 0;
    if (events[0].revents != 0) ::eventfd_read(wake_.get(), &ignored);
    auto event = events.begin() + 1;
    for (auto& [id, one] : connections_) {
      if ((event++)->revents == 0) continue;
      if (std::optional<HttpRequest> request = one.Advance()) Answer(id, one, *std::move(request));
    }
  }

  void Answer(uint64_t id, HttpConnection& connection, HttpRequest request) {
    const auto page = pages_.find(request.path);
    if (request.status != 200 && (page != pages_.end() || others_ == nullptr))
      return connection.Reply({.status = request.status});
    if (page != pages_.end()) {
      return connection.Reply(request.only_reads() ? page->second(request.query)
                                                   : HttpReply{.status = 405});
    }
    if (others_ == nullptr) return connection.Reply({.status = 404});
    const CertifiedClient client = connection.socket().Certified().value_or(CertifiedClient());
    CallerCredentials credentials{.address = connection.socket().address(),
                                  .certified_user = client.name,
                                  .certified_until = client.end};
    credentials.TakeHeader(request.Header("authorization"));
    others_(std::move(request), std::move(credentials),
            [this, id](std::function<HttpReply()> make_reply) {
              MutexLock lock(mu_);
              replies_[id] = std::move(make_reply);
              ::eventfd_write(wake_.get(), 1);
            });
  }

  void TakeArrived() {
    std::vector<Descriptor> arrived;
    Replies replies;
    {
      MutexLock lock(mu_);
      arrived.swap(arrived_);
      replies.swap(replies_);
    }
    for (const auto& [id, make_reply] : replies) {
      if (connections_.contains(id)) connections_.at(id).Reply(make_reply());
    }
    for (Descriptor& socket : arrived) {
      if (connections_.size() >= kMaxConnections) MakeRoom();
      connections_.try_emplace(++last_id_, std::move(socket), credentials_, clock_.Now());
    }
  }

  // A connection that has asked for nothing yet loses least.
  void MakeRoom() {
    const auto idle = std::ranges::find_if(
        connections_, [](const auto& one) { return !one.second.has_request(); });
    connections_.erase(idle == connections_.end() ? connections_.begin() : idle);
  }

  const Address address_;
  const std::unique_ptr<Listener> listener_;
  const CredentialsFactory& credentials_;
  const Descriptor wake_;
  PosixClock clock_;
  std::atomic<bool> stopping_ = false;

  // Only the endpoint's thread uses these. The oldest connection comes first.
  std::map<std::string, HttpPage> pages_;
  HttpHandler others_;
  std::map<uint64_t, HttpConnection> connections_;
  uint64_t last_id_ = 0;
  std::thread thread_;

  Mutex mu_;
  std::vector<Descriptor> arrived_ ABSL_GUARDED_BY(mu_);
  Replies replies_ ABSL_GUARDED_BY(mu_);
};

}  // namespace

std::unique_ptr<HttpEndpoint> HttpEndpoint::Create(std::unique_ptr<Listener> listener,
                                                   const CredentialsFactory& credentials) {
  return std::make_unique<Endpoint>(std::move(listener), credentials);
}

}  // namespace flotilla::server
