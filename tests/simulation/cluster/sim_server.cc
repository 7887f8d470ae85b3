#include "tests/simulation/cluster/sim_server.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "flotilla/v1/error.pb.h"
#include "google/protobuf/io/zero_copy_stream_impl_lite.h"
#include "google/rpc/status.pb.h"
#include "server/core/redis/connection.h"
#include "server/core/rest/json_reply.h"
#include "server/core/rpc/call_acceptor.h"

namespace flotilla::simulation {

namespace {

class OpenExchange;

// What the exchanges of one process share.
struct ServerProcess {
  SimWorld& world;
  SimMachine& machine;
  server::ServerCore& core;
  std::map<uint64_t, std::shared_ptr<OpenExchange>> open{};  // by age
  uint64_t opened = 0;
  // The server's end of each exchange holds a copy.
  const std::shared_ptr<void> token = std::make_shared<char>();
};

// Carries output from the process's executor to the client's callbacks, one write at a time.
class OpenExchange : public virtual SimExchange, public std::enable_shared_from_this<OpenExchange> {
 public:
  void Open(ServerProcess& process, SimCall::Events events) {
    process_ = &process;
    number_ = ++process.opened;
    process.open[number_] = shared_from_this();
    events_ = std::make_shared<SimCall::Events>(std::move(events));
  }

  void SetReading(bool is_reading) override {
    if (!std::exchange(is_reading_, is_reading)) DeliverSoon();
  }
  void Cancel() override { EndForClient(grpc::Status::CANCELLED); }
  void OnDeath() { Retire({grpc::StatusCode::UNAVAILABLE, "the node is down"}); }
  void GiveUp() {
    if (TellClient({grpc::StatusCode::UNAVAILABLE, "the node does not answer"})) DeliverSoon();
  }

 protected:
  struct Output {
    std::optional<std::string> bytes{};
    std::optional<grpc::Status> end{};
    server::Completion done;  // runs on the executor
  };

  // Runs on the executor, once the exchange has ended for the client.
  virtual void OnClientGone() = 0;
  // Drops everything that refers to the core.
  virtual void Release() = 0;

  void Post(Task task) {
    if (process_ == nullptr) return;
    process_->machine.executor().Post([self = shared_from_this(), run = std::move(task)]() mutable {
      if (self->process_ != nullptr) run();
    });
  }

  void Emit(Output output) {
    FLOTILLA_CHECK_MSG(!output_.has_value(), "the server has two writes pending");
    output_ = std::move(output);
    DeliverSoon();
  }

  // Returns false if the exchange had ended for the client already.
  bool TellClient(const grpc::Status& status) {
    if (events_ == nullptr) return false;
    process_->world.After(Duration(0), EventKind::kWorld, kWorldNode,
                          [events = std::move(events_), status] { events->on_end(status); });
    return true;
  }

  void EndForClient(const grpc::Status& status) {
    if (!TellClient(status)) return;
    Post([this] { OnClientGone(); });
    DeliverSoon();
  }

  // Ends the exchange for the server too.
  void Retire(const grpc::Status& status) {
    if (process_ == nullptr) return;
    const std::optional<Output> unsent = std::exchange(output_, std::nullopt);
    EndForClient(status);
    std::exchange(process_, nullptr)->open.erase(number_);
    Release();
  }

  ServerProcess* process_ = nullptr;  // null once retired

 private:
  bool MayDeliver() const {
    return output_.has_value() &&
           (is_reading_ || events_ == nullptr || !output_->bytes.has_value());
  }

  void DeliverSoon() {
    if (!MayDeliver()) return;
    process_->world.After(Duration(0), EventKind::kWorld, kWorldNode,
                          [self = shared_from_this()] { self->Deliver(); });
  }

  // The callback may end the exchange, or kill the process.
  void Deliver() {
    if (!MayDeliver()) return;
    Output output = *std::exchange(output_, std::nullopt);
    const std::shared_ptr<SimCall::Events> events = events_;
    Post([done = std::move(output.done), ok = events != nullptr]() mutable { done(ok); });
    if (events != nullptr && output.bytes.has_value()) events->on_message(*std::move(output.bytes));
    if (output.end.has_value()) EndForClient(*output.end);
  }

  uint64_t number_ = 0;
  std::shared_ptr<SimCall::Events> events_;  // null once the exchange has ended for the client
  std::optional<Output> output_;
  bool is_reading_ = true;
};

class OpenCall final : public SimCall, public OpenExchange {
 public:
  void Start(const server::CallAcceptor::Method& method, server::CallerCredentials credentials,
             Duration timeout) {
    credentials_ = std::move(credentials);
    if (timeout != kNoTimeout) {
      deadline_ = process_->world.now() + timeout;
      process_->world.At(deadline_, EventKind::kWorld, kWorldNode, [this, weak = weak_from_this()] {
        if (!weak.expired())
          EndForClient({grpc::StatusCode::DEADLINE_EXCEEDED, "no answer in time"});
      });
    }
    Post([this, &method] {
      const auto call = method.new_call(std::make_unique<Transport>(*this));
      if (method.is_stream) stream_ = std::static_pointer_cast<server::StreamRpc>(call);
      method.handle(call);
    });
  }

  void SendBytes(std::string message) override {
    Post([this, message = std::move(message)]() mutable {
      if (!is_input_closed_) unread_.push_back(std::move(message));
      CompleteRead();
    });
  }

  void CloseSend() override {
    Post([this] {
      is_input_closed_ = true;
      CompleteRead();
    });
  }

 private:
  class Transport final : public server::CallTransport {
   public:
    explicit Transport(OpenCall& call)
        : call_(call.shared_from_this(), &call), process_(*call.process_) {}
    ~Transport() override {
      if (!process_.machine.executor().stopped()) call_->Retire(grpc::Status::CANCELLED);
    }

    std::optional<std::string> Header(const char*) const override { return std::nullopt; }
    server::CallerCredentials Credentials() const override { return call_->credentials_; }
    Duration TimeLeft() const override { return call_->deadline_ - process_.world.now(); }
    server::InputBudget& budget() override { return process_.core.input_budget(); }
    void OnLoggedIn() override {}

    void Receive(server::Completion done) override {
      FLOTILLA_CHECK_MSG(call_->on_read_ == nullptr, "the server has two reads pending");
      call_->on_read_ = std::move(done);
      if (call_->MayCompleteRead()) call_->Post([call = call_] { call->CompleteRead(); });
    }
    size_t ReceivedSize() const override { return call_->received_.size(); }
    void ReadReceived(absl::FunctionRef<void(Bytes&)> read) override {
      google::protobuf::io::ArrayInputStream bytes(call_->received_.data(),
                                                   static_cast<int>(ReceivedSize()));
      read(bytes);
    }
    void DropReceived() override { call_->received_.clear(); }

    void Write(const Message& message, server::Completion done) override {
      call_->Emit({.bytes = message.SerializeAsString(), .done = std::move(done)});
    }
    void End(const grpc::Status& status, server::Completion sent) override {
      call_->Emit({.end = status, .done = std::move(sent)});
    }
    void EndWith(const Message& response, server::Completion sent) override {
      call_->Emit({response.SerializeAsString(), grpc::Status::OK, std::move(sent)});
    }

   private:
    const std::shared_ptr<OpenCall> call_;
    ServerProcess& process_;
    const std::shared_ptr<void> token_ = process_.token;
  };

  bool MayCompleteRead() const {
    return on_read_ != nullptr && (is_input_closed_ || !unread_.empty());
  }

  void CompleteRead() {
    if (!MayCompleteRead()) return;
    const bool ok = !unread_.empty();
    if (ok) {
      received_ = std::move(unread_.front());
      unread_.pop_front();
    }
    std::exchange(on_read_, nullptr)(ok);
  }

  void OnClientGone() override {
    unread_.clear();
    is_input_closed_ = true;
    if (stream_ != nullptr) stream_->NotifyEnded();
    CompleteRead();
    stream_.reset();
  }

  void Release() override {
    on_read_ = nullptr;
    if (stream_ != nullptr) std::exchange(stream_, nullptr)->on_end = nullptr;
  }

  server::CallerCredentials credentials_;
  Duration deadline_ = kNoTimeout;             // in the world's time
  std::shared_ptr<server::StreamRpc> stream_;  // until it has been told of its end
  std::deque<std::string> unread_;
  std::string received_;
  server::Completion on_read_;
  bool is_input_closed_ = false;
};

class OpenRedisConnection final : public SimRedisConnection, public OpenExchange {
 public:
  void Start(const server::CallerCredentials& credentials, bool to_cluster_port) {
    Post([this, credentials, to_cluster_port] {
      protocol_ = std::make_shared<server::redis::RedisConnection>(
          process_->core.redis_service(), credentials.address,
          [this, self = shared_from_this(), token = process_->token] { Post([this] { Serve(); }); },
          to_cluster_port);
      if (!credentials.certified_user.empty()) {
        protocol_->SetCertifiedUser(credentials.certified_user, credentials.certified_until);
      }
      TickLater();
    });
  }

  void Send(std::string bytes) override {
    Post([this, bytes = std::move(bytes)] {
      if (!is_client_gone_) unread_ += bytes;
      Serve();
    });
  }

 private:
  void Serve() {
    if (protocol_ == nullptr) return;
    while (const size_t count = std::min(unread_.size(), protocol_->BytesWanted())) {
      protocol_->Receive(std::string_view(unread_).substr(0, count));
      unread_.erase(0, count);
    }
    if (protocol_->IsIdle() && ((is_client_gone_ && unread_.empty()) || protocol_->quits())) {
      return Retire(grpc::Status::OK);
    }
    const std::string_view output = protocol_->output();
    if (output.empty() || std::exchange(is_writing_, true)) return;
    Emit({.bytes = std::string(output), .done = [this, size = output.size()](bool) {
            is_writing_ = false;
            protocol_->OnSent(size);
            Serve();
          }});
  }

  void TickLater() {
    SimMachine& machine = process_->machine;
    machine.executor().PostAt(machine.clock().Now() + std::chrono::seconds(1),
                              [this, self = shared_from_this()] { Tick(); });
  }

  void Tick() {
    if (protocol_ == nullptr) return;
    std::optional<std::string> error = protocol_->Tick(/*awaits_handshake=*/false);
    if (!error.has_value()) {
      TickLater();
      return Serve();
    }
    // Behind a part of a reply, the error would read as data.
    const bool may_tell = protocol_->output().empty() && !protocol_->quits();
    std::exchange(protocol_, nullptr)->Abort();
    if (!may_tell) return Retire(grpc::Status::OK);
    Emit({.bytes = std::move(error), .done = [this](bool) { Retire(grpc::Status::OK); }});
  }

  void OnClientGone() override {
    is_client_gone_ = true;
    if (protocol_ != nullptr) protocol_->OnHangUp();
    Serve();
  }
  void Release() override { protocol_.reset(); }

  std::shared_ptr<server::redis::RedisConnection> protocol_;
  std::string unread_;
  bool is_writing_ = false;
  bool is_client_gone_ = false;
};

class OpenHttpRequest final : public OpenExchange {
 public:
  void Start(const server::HttpHandler& routes, server::HttpRequest request) {
    Post([this, &routes, request = std::move(request)]() mutable {
      if (request.refusal.has_value())
        return OnReply(server::RefusalReply(request, *request.refusal));
      server::CallerCredentials credentials{.address = "http-client:1"};
      credentials.TakeHeader(request.Header("authorization"));
      routes(std::move(request), std::move(credentials),
             [this, self = shared_from_this(), token = process_->token](const auto& make_reply) {
               this->Post([this, make_reply] { this->OnReply(make_reply()); });
             });
    });
  }

  void Report(const HttpDone& done) const { done(status_, headers_, body_); }

 private:
  void OnReply(server::HttpReply reply) {
    const bool is_first = status_ == 0;
    if (is_first) {
      status_ = reply.status;
      headers_ = std::move(reply.headers);
      headers_["Content-Type"] = reply.content_type;
    }
    ask_for_more_ = std::move(reply.ask_for_more);
    Output output{.done = [this, held = std::move(reply.held_until_sent)](bool ok) {
      if (ok && ask_for_more_ != nullptr) ask_for_more_();
    }};
    if (ask_for_more_ == nullptr) output.end = grpc::Status::OK;
    const bool is_whole = is_first && output.end.has_value();
    (is_whole ? body_ : output.bytes.emplace()) = std::move(reply.body);
    Emit(std::move(output));
  }

  void OnClientGone() override { Retire(grpc::Status::OK); }
  void Release() override { ask_for_more_ = nullptr; }

  int status_ = 0;
  HttpHeaders headers_;
  std::string body_;
  std::function<void()> ask_for_more_;
};

class SimServerImpl final : public SimServer {
 public:
  SimServerImpl(SimWorld& world, SimMachine& machine, server::ServerCore& core)
      : process_{world, machine, core},
        calls_(core.GrpcServices()),
        routes_(server::RouteHttp({}, core.http_backends())) {}
  ~SimServerImpl() override {
    FLOTILLA_CHECK_MSG(process_.token.use_count() == 1, "a request has outlived its server");
  }

  void OnDeath() override {
    for (const auto& [number, exchange] : std::exchange(process_.open, {})) exchange->OnDeath();
  }

  void LoseClients() override {
    for (const auto& [number, exchange] : process_.open) exchange->GiveUp();
  }

  server::ServerCore& core() override { return process_.core; }

  std::vector<std::string> Methods() const override {
    std::vector<std::string> names;
    for (const auto& method : calls_.methods()) names.push_back(method.name);
    return names;
  }

  std::shared_ptr<SimCall> Call(std::string method, server::CallerCredentials credentials,
                                Duration timeout, SimCall::Events events) override {
    const auto found =
        std::ranges::find(calls_.methods(), method, &server::CallAcceptor::Method::name);
    FLOTILLA_CHECK_MSG(found != calls_.methods().end(), "there is no method " + method);
    auto call = std::make_shared<OpenCall>();
    call->Open(process_, std::move(events));
    call->Start(*found, std::move(credentials), timeout);
    return call;
  }

  std::shared_ptr<SimRedisConnection> ConnectRedis(server::CallerCredentials credentials,
                                                   bool to_cluster_port,
                                                   SimRedisConnection::Events events) override {
    auto connection = std::make_shared<OpenRedisConnection>();
    connection->Open(process_, {std::move(events.on_bytes),
                                [closed = std::move(events.on_close)](const auto&) { closed(); }});
    connection->Start(credentials, to_cluster_port);
    return connection;
  }

  std::shared_ptr<SimExchange> Http(const std::string& method, const std::string& target,
                                    const HttpHeaders& headers, std::string body, HttpDone done,
                                    std::function<void(std::string part)> on_part) override {
    std::string head = absl::StrCat(method, " ", target, " HTTP/1.1\r\n");
    for (const auto& [name, value] : headers) absl::StrAppend(&head, name, ": ", value, "\r\n");
    absl::StrAppend(&head, "Content-Length: ", body.size(), "\r\n\r\n");
    server::HttpRequest request = server::ParseHttpRequest(head).value();
    request.body = std::move(body);
    request.has_unread_body = false;
    auto exchange = std::make_shared<OpenHttpRequest>();
    const auto on_end = [exchange, done = std::move(done)](const grpc::Status& status) {
      status.ok() ? exchange->Report(done) : done(0, {}, "");
    };
    exchange->Open(process_, {std::move(on_part), on_end});
    exchange->Start(routes_, std::move(request));
    return exchange;
  }

 private:
  ServerProcess process_;
  const server::CallAcceptor calls_;
  const server::HttpHandler routes_;
};

}  // namespace

std::unique_ptr<SimServer> SimServer::Create(SimWorld& world, SimMachine& machine,
                                             server::ServerCore& core) {
  return std::make_unique<SimServerImpl>(world, machine, core);
}

v1::Error ErrorOfStatus(const grpc::Status& status) {
  v1::Error error;
  google::rpc::Status details;
  FLOTILLA_CHECK(details.ParseFromString(status.error_details()));
  for (const auto& detail : details.details()) {
    if (detail.UnpackTo(&error)) return error;
  }
  error.set_code(status.error_code());
  error.set_message(status.error_message());
  error.set_outcome(v1::OUTCOME_UNKNOWN);
  return error;
}

}  // namespace flotilla::simulation
