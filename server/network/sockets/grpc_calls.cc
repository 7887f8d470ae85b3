#include "server/network/sockets/grpc_calls.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "grpc/grpc_security_constants.h"
#include "grpcpp/impl/codegen/proto_utils.h"
#include "grpcpp/impl/rpc_service_method.h"
#include "grpcpp/support/byte_buffer.h"
#include "grpcpp/support/proto_buffer_reader.h"
#include "server/network/rpc/input_watch.h"
#include "server/network/sockets/certificate.h"

namespace flotilla::server {

namespace {

// Parsing a certificate takes longer than ten calls.
CertifiedClient RememberedClientOf(absl::string_view pem) {
  constexpr size_t kRememberedMax = 1024;
  thread_local absl::flat_hash_map<std::string, CertifiedClient> known;
  if (const auto found = known.find(pem); found != known.end()) return found->second;
  if (known.size() >= kRememberedMax) known.clear();
  return known[pem] = ClientOf(std::string(pem)).value_or(CertifiedClient());
}

class GrpcTransport final : public CallTransport {
  // Declared first, so that it goes last.
  const Outstanding::Ticket ticket_;

 public:
  GrpcTransport(Outstanding& calls, InputWatch& watch) : ticket_(calls), watch_(watch) {}
  ~GrpcTransport() override {
    if (connection_ != nullptr) connection_->input.OnCallEnded();
  }

  // gRPC has filled in the context.
  void Begin() {
    connection_ = watch_.Find(context.peer());
    if (connection_ != nullptr) connection_->input.OnCallBegun();
  }

  std::optional<std::string> Header(const char* name) const override {
    const auto found = context.client_metadata().find(name);
    if (found == context.client_metadata().end()) return std::nullopt;
    return std::string(found->second.data(), found->second.size());
  }

  CallerCredentials Credentials() const override {
    const std::string peer = context.peer();  // "ipv4:host:port"
    CallerCredentials credentials{.address = peer.substr(peer.find(':') + 1)};
    credentials.TakeHeader(Header("authorization").value_or(""));
    if (context.auth_context() == nullptr) return credentials;
    for (const grpc::string_ref& pem :
         context.auth_context()->FindPropertyValues(GRPC_X509_PEM_CERT_PROPERTY_NAME)) {
      const CertifiedClient client = RememberedClientOf({pem.data(), pem.size()});
      credentials.certified_user = client.name;
      credentials.certified_until = client.end;
    }
    return credentials;
  }

  Duration TimeLeft() const override {
    return context.deadline() - std::chrono::system_clock::now();
  }

  InputBudget& budget() override { return watch_.budget(); }
  void OnLoggedIn() override {
    if (connection_ != nullptr) watch_.LogIn(*connection_);
  }

  void Receive(Completion done) override {
    if (connection_ != nullptr) connection_->reading.insert(context.c_call());
    on_received_ = std::move(done);
    responder.Read(&received_, Then([this](bool ok) { OnReceived(ok); }));
  }
  size_t ReceivedSize() const override { return received_.Length(); }
  void ReadReceived(absl::FunctionRef<void(Bytes&)> read) override {
    grpc::ProtoBufferReader reader(&received_);
    read(reader);
  }
  void DropReceived() override { received_.Clear(); }

  void Write(const Message& message, Completion done) override {
    responder.Write(message, Then(std::move(done)));
  }
  void End(const grpc::Status& status, Completion sent) override {
    responder.Finish(status, Then(std::move(sent)));
  }
  void EndWith(const Message& response, Completion sent) override {
    responder.WriteAndFinish(response, {}, grpc::Status::OK, Then(std::move(sent)));
  }

  grpc::ServerContext context;
  grpc::ServerAsyncReaderWriter<Message, grpc::ByteBuffer> responder{&context};

 private:
  void OnReceived(bool ok) {
    if (connection_ != nullptr) {
      ok ? connection_->input.OnMessage(received_.Length()) : connection_->input.OnDropped();
      connection_->reading.erase(context.c_call());
    }
    std::exchange(on_received_, nullptr)(ok);
  }

  InputWatch& watch_;
  std::shared_ptr<WatchedConnection> connection_;  // may be null
  grpc::ByteBuffer received_;
  Completion on_received_;  // owns the call, and so this object
};

struct UnknownCall {
  explicit UnknownCall(Outstanding& calls) : ticket(calls) {}

  const Outstanding::Ticket ticket;
  grpc::GenericServerContext context;
  grpc::GenericServerAsyncReaderWriter responder{&context};
};

// A client of another version of the API should learn more than "unimplemented".
grpc::Status UnknownMethod(const std::string& method, const auto& served_paths) {
  const bool serves_keys = std::ranges::any_of(served_paths, [](const std::string& path) {
    return path.starts_with("/flotilla.v1.KvService/");
  });
  if (!serves_keys && method.starts_with("/flotilla.v1.")) {
    return {grpc::StatusCode::UNIMPLEMENTED,
            absl::StrCat("this server has no ", method,
                         "; this is not a node's client port, but probably its peer port: check "
                         "the address, and use the port of --listen-client (6170 by default)")};
  }
  return {
      grpc::StatusCode::UNIMPLEMENTED,
      absl::StrCat("this server has no ", method,
                   "; it serves flotilla.v1 to clients, and peers on a port of their own: check "
                   "the address and the version of the client")};
}

}  // namespace

const grpc::ServerContext& GrpcContextOf(const ServerCall& call) {
  return static_cast<const GrpcTransport&>(call.transport()).context;
}

void GrpcCalls::Register(grpc::ServerBuilder& builder) {
  for (const CallAcceptor::Method& method : acceptor_.methods()) {
    paths_.push_back("/" + method.name);
    AddMethod(new grpc::internal::RpcServiceMethod(
        paths_.back().c_str(), grpc::internal::RpcMethod::BIDI_STREAMING, nullptr));
    MarkMethodAsync(static_cast<int>(paths_.size()) - 1);
  }
  builder.RegisterService(this);
  builder.RegisterAsyncGenericService(&unknown_methods_);
}

void GrpcCalls::Start() {
  for (size_t index = 0; index < paths_.size(); ++index) Accept(index);
  AcceptUnknown();
}

void GrpcCalls::Accept(size_t index) {
  const CallAcceptor::Method& method = acceptor_.methods()[index];
  auto owned = std::make_unique<GrpcTransport>(calls_, watch_);
  GrpcTransport& transport = *owned;
  const std::shared_ptr<ServerCall> call = method.new_call(std::move(owned));
  Completion* end = nullptr;
  if (method.is_stream) {
    end = Then([call](bool) { static_cast<StreamRpc&>(*call).NotifyEnded(); });
    transport.context.AsyncNotifyWhenDone(end);
  }
  Completion* const begin = Then([this, index, &method, &transport, call, end](bool ok) {
    // The server has shut down, and gRPC reports the end only of calls that have begun.
    if (!ok) return delete end;
    // The copy of `call` keeps a shutdown waiting meanwhile.
    loop_.Admit([this, index, call] { Accept(index); });
    transport.Begin();
    method.handle(call);
  });
  RequestAsyncBidiStreaming(static_cast<int>(index), &transport.context, &transport.responder,
                            loop_.queue(), loop_.queue(), begin);
}

void GrpcCalls::AcceptUnknown() {
  const auto call = std::make_shared<UnknownCall>(calls_);
  Completion* const begin = Then([this, call](bool ok) {
    if (!ok) return;
    loop_.Admit([this, call] { AcceptUnknown(); });
    call->responder.Finish(UnknownMethod(call->context.method(), paths_), Then([call](bool) {}));
  });
  unknown_methods_.RequestCall(&call->context, &call->responder, loop_.queue(), loop_.queue(),
                               begin);
}

}  // namespace flotilla::server
