#include "bench/load/unary_calls.h"

#include <utility>

#include "grpcpp/create_channel.h"

namespace flotilla::bench {

namespace {

struct PendingRpc {
  Store::Done done;
  grpc::ClientContext context;
  grpc::Status status;
  grpc::ByteBuffer response;
  std::unique_ptr<grpc::GenericClientAsyncResponseReader> reader;
};

}  // namespace

UnaryCalls::UnaryCalls(const std::vector<std::string>& endpoints, int connections, Duration timeout)
    : timeout_(timeout) {
  grpc::ChannelArguments arguments;
  // Else all channels to one endpoint share one TCP connection.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  for (int i = 0; i < connections; ++i) {
    stubs_.emplace_back(grpc::CreateCustomChannel(endpoints[i % endpoints.size()],
                                                  grpc::InsecureChannelCredentials(), arguments));
  }
  poller_ = std::thread([this] { Poll(); });
}

UnaryCalls::~UnaryCalls() {
  answers_.Shutdown();
  poller_.join();
}

void UnaryCalls::Start(const std::string& method, const google::protobuf::MessageLite& request,
                       Store::Done done) {
  auto* const call = new PendingRpc();  // Poll deletes it
  call->done = std::move(done);
  if (timeout_ > Duration::zero()) {
    call->context.set_deadline(std::chrono::system_clock::now() + timeout_);
  }
  const grpc::Slice bytes(request.SerializeAsString());
  grpc::GenericStub& stub = stubs_[next_stub_.fetch_add(1) % stubs_.size()];
  call->reader = stub.PrepareUnaryCall(&call->context, method, {&bytes, 1}, &answers_);
  call->reader->StartCall();
  call->reader->Finish(&call->response, &call->status, call);
}

void UnaryCalls::Poll() {
  void* tag = nullptr;
  bool ok = false;
  while (answers_.Next(&tag, &ok)) {
    const std::unique_ptr<PendingRpc> call(static_cast<PendingRpc*>(tag));
    const auto code = static_cast<absl::StatusCode>(call->status.error_code());
    const bool absent = code == absl::StatusCode::kNotFound;
    call->done(absent ? absl::OkStatus() : absl::Status(code, call->status.error_message()));
  }
}

}  // namespace flotilla::bench
