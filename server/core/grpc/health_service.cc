#include "server/core/grpc/health_service.h"

#include <algorithm>
#include <map>
#include <utility>

#include "grpc/health/v1/health.grpc.pb.h"
#include "server/core/rpc/call_acceptor.h"

namespace flotilla::server {
namespace {

namespace health = grpc::health::v1;
using Response = health::HealthCheckResponse;
using Status = Response::ServingStatus;
using CheckRpc = UnaryRpc<health::HealthCheckRequest, Response>;

// One open Watch.
class Watcher : public std::enable_shared_from_this<Watcher> {
 public:
  explicit Watcher(std::shared_ptr<StreamRpc> rpc) : rpc_(std::move(rpc)) {}

  void Set(Status status) {
    wanted_ = status;
    Advance();
  }

  void End() {
    over_ = true;
    Advance();
  }

 private:
  // The watcher writes the latest status before it finishes.
  void Advance() {
    if (rpc_ == nullptr || writing_) return;
    if (wanted_ != written_.status()) {
      writing_ = true;
      written_.set_status(wanted_);
      rpc_->Write(written_, [self = shared_from_this()](bool ok) {
        self->writing_ = false;
        if (ok) self->Advance();
      });
    } else if (over_) {
      std::exchange(rpc_, nullptr)->End({grpc::StatusCode::UNAVAILABLE, "stopping"});
    }
  }

  std::shared_ptr<StreamRpc> rpc_;  // null once finished
  Status wanted_ = Response::UNKNOWN;
  Response written_;
  bool writing_ = false;
  bool over_ = false;
};

class Service final : public HealthService {
 public:
  explicit Service(std::vector<std::string> services) : services_(std::move(services)) {}

  const char* name() const override { return health::Health::service_full_name(); }

  void Serve(CallAcceptor& calls) override {
    calls.Serve(&Methods::RequestCheck, [this](const auto& call) {
      call->ReadRequest(
          &call->request, [this, call] { Check(*call); }, kMaxRequestBytes);
    });
    calls.Serve(&Methods::RequestWatch, [this](const auto& call) {
      const auto request = std::make_shared<health::HealthCheckRequest>();
      call->ReadRequest(
          request.get(), [this, call, request] { Watch(call, request->service()); },
          kMaxRequestBytes);
    });
  }

  void SetServing(bool serving) override {
    if (stopped_) return;
    status_ = serving ? Response::SERVING : Response::NOT_SERVING;
    for (const auto& [watcher, known] : watchers_) {
      if (known) watcher->Set(status_);
    }
  }

  void Stop() override {
    stopped_ = true;
    for (const auto& [watcher, known] : watchers_) watcher->End();
  }

 private:
  using Methods = health::Health::AsyncService;

  // A request is a service's name, and an error repeats it in its headers.
  static constexpr size_t kMaxRequestBytes = 4 << 10;

  void Check(CheckRpc& call) const {
    const std::string& service = call.request.service();
    if (!Knows(service))
      return call.Finish({grpc::StatusCode::NOT_FOUND, "there is no service " + service});
    call.response.set_status(status_);
    call.Finish(grpc::Status::OK);
  }

  void Watch(const std::shared_ptr<StreamRpc>& call, const std::string& service) {
    if (call->has_ended) return;
    const auto watcher = std::make_shared<Watcher>(call);
    const bool known = Knows(service);
    watchers_.emplace(watcher, known);
    call->on_end = [this, watcher] { watchers_.erase(watcher); };
    // The protocol keeps a watch of an unknown service open, because the service may appear later.
    watcher->Set(known ? status_ : Response::SERVICE_UNKNOWN);
    if (stopped_) watcher->End();
  }

  bool Knows(const std::string& service) const {
    return std::ranges::find(services_, service) != services_.end();
  }

  const std::vector<std::string> services_;
  Status status_ = Response::NOT_SERVING;
  bool stopped_ = false;
  // Maps each watcher to whether its service exists.
  std::map<std::shared_ptr<Watcher>, bool> watchers_;
};

}  // namespace

std::unique_ptr<HealthService> HealthService::Create(std::vector<std::string> services) {
  return std::make_unique<Service>(std::move(services));
}

}  // namespace flotilla::server
