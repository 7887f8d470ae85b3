#include <memory>
#include <utility>

#include "flotilla/v1/error.pb.h"
#include "flotilla/v1/watch.grpc.pb.h"
#include "server/core/codec/error_codec.h"
#include "server/core/codec/grpc_status.h"
#include "server/core/grpc/admission.h"
#include "server/core/grpc/call_info.h"
#include "server/core/grpc/services.h"
#include "server/core/grpc/watch_many_stream.h"
#include "server/core/rpc/call_acceptor.h"
#include "server/core/watch/watch_hub.h"

namespace flotilla::server {
namespace {

// The call's `on_end` owns the stream until the call is finished or cancelled.
class WatchStream : public std::enable_shared_from_this<WatchStream> {
 public:
  WatchStream(std::shared_ptr<StreamRpc> rpc, std::unique_ptr<Watch> watch)
      : rpc_(std::move(rpc)), watch_(std::move(watch)) {}

  void Start() {
    if (rpc_->has_ended) return EndCall(grpc::Status::CANCELLED);
    rpc_->on_end = [self = shared_from_this()] {
      if (!self->is_writing_) self->EndCall(grpc::Status::CANCELLED);
    };
    AwaitResponse();
  }

 private:
  void AwaitResponse() {
    watch_->Next([this](const node::Error& error, v1::WatchResponse& response) {
      if (error.ok()) return Write(response);
      v1::Error encoded;
      EncodeError(error, Effect::kRead, &encoded);
      EndCall(ToGrpcStatus(encoded));
    });
  }

  void Write(const v1::WatchResponse& response) {
    is_writing_ = true;
    rpc_->Write(response, [this, self = shared_from_this()](bool ok) {
      is_writing_ = false;
      if (ok && !rpc_->has_ended) return AwaitResponse();
      EndCall(grpc::Status::CANCELLED);
    });
  }

  void EndCall(const grpc::Status& status) {
    watch_.reset();
    if (rpc_ != nullptr) std::exchange(rpc_, nullptr)->End(status);
  }

  std::shared_ptr<StreamRpc> rpc_;  // null once finished
  std::unique_ptr<Watch> watch_;
  bool is_writing_ = false;
};

class WatchService final : public RpcService {
 public:
  WatchService(Gateway& gateway, WatchHub& hub) : gateway_(gateway), hub_(hub) {}

  const char* name() const override { return v1::WatchService::service_full_name(); }

  void Serve(CallAcceptor& calls) override {
    calls.Serve(&v1::WatchService::AsyncService::RequestWatch,
                [this](const std::shared_ptr<StreamRpc>& call) { Open(call); });
    calls.Serve(&v1::WatchService::AsyncService::RequestWatchMany,
                [this](const std::shared_ptr<StreamRpc>& call) {
                  StartWatchManyStream(gateway_, hub_, call);
                });
  }

 private:
  void Open(const std::shared_ptr<StreamRpc>& call) {
    const auto auth = AuthContextOf(*call, gateway_.guard(), CallLength::kStream);
    const auto request = std::make_shared<v1::WatchRequest>();
    ReadKeysRequest(call, request.get(), auth, [this, call, auth, request] {
      call->Hold(0);
      std::make_shared<WatchStream>(call, hub_.Open(*request, auth))->Start();
    });
  }

  Gateway& gateway_;
  WatchHub& hub_;
};

}  // namespace

std::unique_ptr<RpcService> NewWatchService(Gateway& gateway, WatchHub& hub) {
  return std::make_unique<WatchService>(gateway, hub);
}

}  // namespace flotilla::server
