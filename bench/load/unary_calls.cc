#include "bench/load/unary_calls.h"

#include <utility>

#include "grpcpp/create_channel.h"
#include "grpcpp/support/proto_buffer_reader.h"

namespace flotilla::bench {

namespace {

struct PendingRpc {
  Store::Done done;
  grpc::ClientContext context;
  grpc::Status status;
  grpc::ByteBuffer response;
  google::protobuf::MessageLite* parsed = nullptr;
  std::unique_ptr<grpc::GenericClientAsyncResponseReader> reader;
};

}  // namespace

std::vector<grpc::GenericStub> ConnectStubs(const std::vector<std::string>& endpoints,
                                            int connections) {
  grpc::ChannelArguments arguments;
  // Else all channels to one endpoint share one TCP connection.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  arguments.SetMaxReceiveMessageSize(-1);
  std::vector<grpc::GenericStub> stubs;
  stubs.reserve(connections);
  for (int i = 0; i < connections; ++i) {
    stubs.emplace_back(grpc::CreateCustomChannel(endpoints[i % endpoints.size()],
                                                 grpc::InsecureChannelCredentials(), arguments));
  }
  return stubs;
}

bool ParseMessage(grpc::ByteBuffer& bytes, google::protobuf::MessageLite& message) {
  grpc::ProtoBufferReader reader(&bytes);
  return message.ParseFromZeroCopyStream(&reader);
}

UnaryCalls::UnaryCalls(const std::vector<std::string>& endpoints, int connections, Duration timeout)
    : timeout_(timeout), stubs_(ConnectStubs(endpoints, connections)) {
  poller_ = std::thread([this] { Poll(); });
}

UnaryCalls::~UnaryCalls() {
  answers_.Shutdown();
  poller_.join();
}

void UnaryCalls::Start(const std::string& method, const google::protobuf::MessageLite& request,
                       Store::Done done, google::protobuf::MessageLite* response) {
  auto* const call = new PendingRpc();  // Poll deletes it
  call->done = std::move(done);
  call->parsed = response;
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
    if (call->parsed != nullptr && call->status.ok() &&
        !ParseMessage(call->response, *call->parsed))
      call->status = {grpc::StatusCode::DATA_LOSS, "a bad response"};
    const auto code = static_cast<absl::StatusCode>(call->status.error_code());
    const bool absent = code == absl::StatusCode::kNotFound && call->parsed == nullptr;
    call->done(absent ? absl::OkStatus() : absl::Status(code, call->status.error_message()));
  }
}

}  // namespace flotilla::bench
