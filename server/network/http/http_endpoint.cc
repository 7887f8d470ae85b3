#include "server/network/http/http_endpoint.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <deque>
#include <thread>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/mutex.h"

namespace flotilla::server {
namespace {

using HttpStage = HttpConnection::Stage;

constexpr int kLeastHttpConnections = 64;
// Further connections wait in the listener's backlog.
constexpr size_t kMaxArrived = 8;
// For the connections that have arrived, or are being accepted.
constexpr int kSpareDescriptors = 24;
// A large part of a stream takes milliseconds to make, and probes must not wait for hundreds.
constexpr int kPartsPerTurn = 16;
constexpr Duration kHttpStopLimit = std::chrono::seconds(1);

class Endpoint : public HttpEndpoint {
 public:
  Endpoint(std::unique_ptr<Listener> listener, HttpConnection::Environment environment,
           DescriptorRange descriptors)
      : address_(listener->address()),
        listener_(std::move(listener)),
        environment_(std::move(environment)),
        descriptors_(descriptors),
        max_connections_(
            std::max(kLeastHttpConnections, descriptors.to - descriptors.from - kSpareDescriptors)),
        wake_(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)) {}
  ~Endpoint() override { Stop(); }

  const Address& address() const override { return address_; }
  size_t max_connections() const override { return max_connections_; }

  void Serve(std::map<std::string, HttpPage> probes, HttpHandler others) override {
    FLOTILLA_CHECK(!thread_.joinable());
    probes_ = std::move(probes);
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
    // A lower descriptor would be missing from the share of clients and peers.
    if (connection.get() < descriptors_.from) {
      Descriptor own(::fcntl(connection.get(), F_DUPFD_CLOEXEC, descriptors_.from));
      if (own.get() >= 0 && own.get() < descriptors_.to) connection = std::move(own);
    }
    listener_->WatchHost(connection.get());
    MutexLock lock(mu_);
    while (arrived_.size() >= kMaxArrived) arrivals_taken_.Wait(mu_);
    arrived_.push_back(std::move(connection));
    ::eventfd_write(wake_.get(), 1);
  }

  void Run() {
    while (!stopping_.load()) Turn();
    const MonoTime limit = environment_.clock.Now() + kHttpStopLimit;
    const HttpRefusal stops{503, "the node is stopping", "NOT_READY"};
    TakeArrived();
    while (environment_.clock.Now() < limit) {
      for (auto& [id, one] : connections_) {
        if (one.stage() == HttpStage::kNew || one.stage() == HttpStage::kIdle) Advance(id, one);
        if (one.stage() == HttpStage::kNew || one.stage() == HttpStage::kIdle) one.Abort(stops);
        if (one.stage() == HttpStage::kHead || one.stage() == HttpStage::kBody) one.Refuse(stops);
      }
      RemoveEnded();
      if (connections_.empty()) break;
      Turn();
      if (connections_.empty()) break;
    }
    for (auto& [id, one] : connections_)
      one.Abort({504, "the node stopped before it had an answer", "DEADLINE_EXCEEDED"});
    connections_.clear();
    parts_.clear();
  }

  void Turn() {
    Wait();
    RemoveEnded();
    TakeArrived();
    SendParts();
    RemoveEnded();
  }

  // Waits for socket events and handles them.
  void Wait() {
    constexpr int kDeadlineCheckMs = 100;
    int timeout_ms = connections_.empty() ? -1 : kDeadlineCheckMs;
    if (!parts_.empty()) timeout_ms = 0;
    std::vector<pollfd> events = {{wake_.get(), POLLIN, 0}};
    for (const auto& [id, one] : connections_) {
      events.push_back({one.socket().fd(), one.events(), 0});
      if (one.has_work()) timeout_ms = 0;
    }
    if (::poll(events.data(), events.size(), timeout_ms) < 0) return;
    eventfd_t ignored = 0;
    if (events[0].revents != 0) ::eventfd_read(wake_.get(), &ignored);
    const MonoTime now = environment_.clock.Now();
    auto event = events.begin() + 1;
    for (auto& [id, one] : connections_) {
      if ((event++)->revents != 0 || one.has_work()) Advance(id, one);
      one.CheckDeadline(now);
    }
  }

  void RemoveEnded() {
    std::erase_if(connections_,
                  [](const auto& one) { return one.second.stage() == HttpStage::kDone; });
  }

  void Advance(uint64_t id, HttpConnection& connection) {
    std::optional<HttpRequest> request = connection.Advance();
    if (!request.has_value()) return;
    const ClientSocket& socket = connection.socket();
    if (const auto probe = probes_.find(request->path); probe != probes_.end()) {
      request->query.verdict_only = socket.LacksCertificate();
      return connection.Reply(
          request->only_reads() ? probe->second(request->query) : HttpReply{.status = 405},
          MayKeepAlive());
    }
    if (socket.LacksCertificate()) {
      socket.NoteMissingCertificate();
      return connection.Refuse(
          {403, "this port requires HTTPS with a client certificate", "PERMISSION_DENIED"});
    }
    const CertifiedClient client = socket.Certified().value_or(CertifiedClient());
    CallerCredentials credentials{
        .address = socket.address(), .certified_user = client.name, .certified_until = client.end};
    credentials.TakeHeader(request->Header("authorization"));
    others_(*std::move(request), std::move(credentials),
            [this, id](std::function<HttpReply()> make_reply) {
              MutexLock lock(mu_);
              replies_[id] = std::move(make_reply);
              ::eventfd_write(wake_.get(), 1);
            });
  }

  // A close that a reply announces is safe, but closing an idle connection may cross a request.
  bool MayKeepAlive() const {
    return !stopping_.load() && connections_.size() <= max_connections_ / 4 * 3;
  }

  void TakeArrived() {
    std::vector<Descriptor> arrived;
    Replies replies;
    {
      MutexLock lock(mu_);
      arrived.swap(arrived_);
      replies.swap(replies_);
      arrivals_taken_.NotifyOne();
    }
    for (auto& [id, make_reply] : replies) {
      if (!connections_.contains(id)) continue;
      if (connections_.at(id).is_stream()) {
        parts_.emplace_back(id, std::move(make_reply));
      } else {
        Answer(id, make_reply());
      }
    }
    for (Descriptor& socket : arrived) {
      if (connections_.size() >= max_connections_) MakeRoom();
      connections_.try_emplace(++last_id_, std::move(socket), environment_);
    }
  }

  void Answer(uint64_t id, HttpReply reply) {
    HttpConnection& connection = connections_.at(id);
    if (reply.ask_for_more != nullptr && connection.stage() == HttpStage::kWaiting) {
      if (const auto refusal = AdmitStream(id, reply.user)) return connection.Refuse(*refusal);
    }
    connection.Reply(std::move(reply), MayKeepAlive());
  }

  // One user's streams may take half of the connections, and a sixteenth remains for the others.
  std::optional<HttpRefusal> AdmitStream(uint64_t id, const std::string& user) {
    std::erase_if(stream_users_, [this](const auto& one) {
      return !connections_.contains(one.first) || !connections_.at(one.first).is_stream();
    });
    const auto own =
        std::ranges::count_if(stream_users_, [&](const auto& one) { return one.second == user; });
    const bool has_share = std::cmp_less(own, max_connections_ / 2);
    const size_t limit = has_share ? max_connections_ * 9 / 16 : max_connections_ / 2;
    if (stream_users_.size() >= limit) {
      return HttpRefusal{
          429,
          absl::StrCat("the HTTP port of this node has its maximum of ", limit, " open streams",
                       has_share || user.empty() ? "" : " for one user"),
          "QUOTA_EXCEEDED"};
    }
    stream_users_[id] = user;
    return std::nullopt;
  }

  void SendParts() {
    for (int sent = 0; sent < kPartsPerTurn && !parts_.empty(); ++sent) {
      const auto& [id, make_part] = parts_.front();
      if (connections_.contains(id)) connections_.at(id).Reply(make_part(), false);
      parts_.pop_front();
    }
  }

  // Ends the oldest connection of the stage that has the most, so that a flood displaces only its
  // own kind. Streams, and the requests that wait for the node, are limited in number and stay.
  void MakeRoom() {
    std::map<HttpStage, std::vector<uint64_t>> by_stage;
    for (const auto& [id, one] : connections_) {
      if (one.stage() != HttpStage::kWaiting && !one.is_stream())
        by_stage[one.stage()].push_back(id);
    }
    if (by_stage.empty()) return;
    const auto most =
        std::ranges::max_element(by_stage, {}, [](const auto& ids) { return ids.second.size(); });
    const uint64_t oldest = std::ranges::min(
        most->second, {}, [this](uint64_t id) { return connections_.at(id).stage_began(); });
    connections_.at(oldest).Abort({503, "too many HTTP connections are open", "OVERLOADED"});
    connections_.erase(oldest);
  }

  const Address address_;
  const std::unique_ptr<Listener> listener_;
  const HttpConnection::Environment environment_;
  const DescriptorRange descriptors_;
  const size_t max_connections_;
  const Descriptor wake_;
  std::atomic<bool> stopping_ = false;

  // Only the endpoint's thread uses these.
  std::map<std::string, HttpPage> probes_;
  HttpHandler others_;
  std::map<uint64_t, HttpConnection> connections_;
  std::deque<std::pair<uint64_t, std::function<HttpReply()>>> parts_;  // of streams, not yet made
  std::map<uint64_t, std::string> stream_users_;  // by connection, which may have ended
  uint64_t last_id_ = 0;
  std::thread thread_;

  Mutex mu_;
  CondVar arrivals_taken_;
  std::vector<Descriptor> arrived_ ABSL_GUARDED_BY(mu_);
  Replies replies_ ABSL_GUARDED_BY(mu_);
};

}  // namespace

std::unique_ptr<HttpEndpoint> HttpEndpoint::Create(std::unique_ptr<Listener> listener,
                                                   HttpConnection::Environment environment,
                                                   DescriptorRange descriptors) {
  return std::make_unique<Endpoint>(std::move(listener), std::move(environment), descriptors);
}

}  // namespace flotilla::server
