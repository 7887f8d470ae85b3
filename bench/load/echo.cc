#include "bench/load/echo.h"

#include <cstdio>
#include <deque>
#include <utility>

#include "base/check.h"
#include "base/mutex.h"
#include "bench/load/stream_calls.h"
#include "etcdserverpb/etcd.pb.h"
#include "grpcpp/generic/async_generic_service.h"
#include "grpcpp/security/server_credentials.h"
#include "grpcpp/server.h"
#include "grpcpp/server_builder.h"

namespace flotilla::bench {

namespace {

struct EchoCall {
  enum class Stage { kAccepting, kReading, kWriting };
  Stage stage = Stage::kAccepting;
  grpc::GenericServerContext context;
  grpc::GenericServerAsyncReaderWriter stream{&context};
  grpc::ByteBuffer message;
};

class EchoStore final : public Store {
 public:
  explicit EchoStore(const std::vector<std::string>& endpoints)
      : waiting_(endpoints.size()), calls_(endpoints, static_cast<int>(endpoints.size())) {
    for (size_t i = 0; i < endpoints.size(); ++i) {
      calls_.Open("/echo/Echo", {.on_message = [this, i](grpc::ByteBuffer&) { TakeOldest(i)({}); },
                                 .on_end =
                                     [](const absl::Status& why) {
                                       FLOTILLA_CHECK_MSG(false, why.ToString().c_str());
                                     }});
    }
  }

 private:
  void Call(Operation operation, Done done) override {
    etcdserverpb::Put message;
    message.set_key(std::move(operation.key));
    message.set_value(std::move(operation.value));
    MutexLock lock(mu_);
    const size_t stream = sent_++ % waiting_.size();
    waiting_[stream].push_back(std::move(done));
    calls_.Send(stream, message);
  }

  Done TakeOldest(size_t stream) {
    MutexLock lock(mu_);
    Done done = std::move(waiting_[stream].front());
    waiting_[stream].pop_front();
    return done;
  }

  Mutex mu_;
  size_t sent_ ABSL_GUARDED_BY(mu_) = 0;
  std::vector<std::deque<Done>> waiting_ ABSL_GUARDED_BY(mu_);  // by stream
  StreamCalls calls_;
};

}  // namespace

absl::Status ServeEcho(const std::string& endpoint) {
  grpc::AsyncGenericService service;
  grpc::ServerBuilder builder;
  builder.AddListeningPort(endpoint, grpc::InsecureServerCredentials());
  builder.RegisterAsyncGenericService(&service);
  const std::unique_ptr<grpc::ServerCompletionQueue> queue = builder.AddCompletionQueue();
  const std::unique_ptr<grpc::Server> server = builder.BuildAndStart();
  if (server == nullptr) return absl::UnavailableError("cannot listen on " + endpoint);
  std::puts("listening");
  std::fflush(stdout);

  std::deque<EchoCall> calls;
  const auto accept = [&] {
    EchoCall& call = calls.emplace_back();
    service.RequestCall(&call.context, &call.stream, queue.get(), queue.get(), &call);
  };
  accept();
  void* tag = nullptr;
  for (bool ok = false; queue->Next(&tag, &ok);) {
    if (!ok) continue;
    EchoCall& call = *static_cast<EchoCall*>(tag);
    if (call.stage == EchoCall::Stage::kAccepting) accept();
    if (call.stage == EchoCall::Stage::kReading) {
      call.stage = EchoCall::Stage::kWriting;
      call.stream.Write(call.message, &call);
    } else {
      call.stage = EchoCall::Stage::kReading;
      call.stream.Read(&call.message, &call);
    }
  }
  return absl::OkStatus();
}

std::unique_ptr<Store> NewEchoStore(const std::vector<std::string>& endpoints) {
  return std::make_unique<EchoStore>(endpoints);
}

}  // namespace flotilla::bench
