#include "tests/simulation/store/callers/ports.h"

#include <chrono>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "flotilla/v1/kv.pb.h"
#include "google/protobuf/descriptor.h"
#include "kv/redis/commands.h"
#include "server/core/redis/node_commands.h"
#include "tests/simulation/store/model/resp_text.h"

namespace flotilla::simulation::store {

namespace {

using google::protobuf::FieldDescriptor;

const google::protobuf::ServiceDescriptor& ServiceNamed(const std::string& name) {
  return *google::protobuf::DescriptorPool::generated_pool()->FindServiceByName("flotilla.v1." +
                                                                                name);
}

const google::protobuf::OneofDescriptor& AllOperations() {
  return *v1::PipelineOperation::descriptor()->FindOneofByName("operation");
}

const FieldDescriptor& FieldOfOperation(const v1::PipelineOperation& operation) {
  return *v1::PipelineOperation::descriptor()->FindFieldByNumber(operation.operation_case());
}

std::string UnaryMethodOf(const v1::PipelineOperation& operation) {
  if (operation.has_snapshot_get()) return "SnapshotService/BatchGet";
  for (const std::string name : {"KvService", "LeaseService"}) {
    const google::protobuf::ServiceDescriptor& service = ServiceNamed(name);
    for (int i = 0; i < service.method_count(); ++i) {
      const google::protobuf::MethodDescriptor& method = *service.method(i);
      if (!method.server_streaming() &&
          method.input_type() == FieldOfOperation(operation).message_type())
        return name + "/" + method.name();
    }
  }
  return "";
}

std::string AuthorizationOf(const Login& login) {
  if (login.token != 0) return "Bearer " + login.secret;
  return "Basic " + absl::Base64Escape(login.user + ":" + Login::PasswordOf(login.user));
}

server::CallerCredentials CredentialsOf(const Login& login) {
  server::CallerCredentials credentials{.address = absl::StrCat(login.user, login.token, ":1")};
  if (!login.secret.empty()) {
    credentials.TakeHeader(AuthorizationOf(login));
  } else {
    credentials.certified_user = login.user;
    credentials.certified_until = login.end;
  }
  return credentials;
}

v1::PipelineResult ResultOfError(const v1::Error& error) {
  v1::PipelineResult result;
  *result.mutable_error() = error;
  return result;
}

}  // namespace

void RedisClient::Send(const std::vector<Words>& commands,
                       std::function<void(const Replies&)> done) {
  FLOTILLA_CHECK(done_ == nullptr);
  commands_ = commands;
  done_ = std::move(done);
  if (!is_open()) return run_.After({}, [self = shared_from_this()] { self->TakeReplies(); });
  std::string bytes;
  for (const Words& words : commands) {
    if (words.size() < 6 && run_.random.Chance(1, 20)) {
      for (const std::string& word : words) bytes += '"' + absl::CHexEscape(word) + "\" ";
      bytes += "\r\n";
      continue;
    }
    bytes += RespLine('*', std::ssize(words));
    for (const std::string& word : words) bytes += RespBulk(word);
  }
  const size_t first =
      run_.random.Chance(1, 8) ? run_.random.Between(1, bytes.size()) : bytes.size();
  connection_->Send(bytes.substr(0, first));
  if (first < bytes.size()) connection_->Send(bytes.substr(first));
}

void RedisClient::Close() {
  if (is_open()) std::exchange(connection_, nullptr)->Close();
}

void RedisClient::TakeMessages() {
  while (on_message != nullptr) {
    const std::string first = received_.substr(0, RespSize(received_));
    const std::vector<std::string> items = RespItems(first);
    if (items.empty() || !RespText(items[0]).ends_with("message")) return;
    received_.erase(0, first.size());
    on_message(first);
  }
}

void RedisClient::TakeReplies() {
  TakeMessages();
  if (done_ == nullptr) return;
  while (replies_.size() < commands_.size()) {
    const size_t size = RespSize(received_);
    if (size == 0 && is_open()) return;
    Words words = commands_[replies_.size()];
    replies_.push_back(size == 0 ? "-UNKNOWN the connection is lost\r\n"
                                 : received_.substr(0, size));
    received_.erase(0, size);
    if (replies_.back().starts_with('-') && !replies_.back().starts_with("-NOTBUSY")) continue;
    const server::redis::Lookup found = server::redis::LookUp(words);
    run_.record.Mark("served.redis." +
                     (found.on_node == nullptr ? words[0] : std::string(found.on_node->name)));
  }
  std::exchange(done_, nullptr)(std::exchange(replies_, {}));
}

std::shared_ptr<RedisClient> Ports::Connect(const Endpoint& to, bool resp3) {
  auto client = std::make_shared<RedisClient>(run_, resp3);
  if (SimServer* const server = ServerAt(to.node)) {
    const std::weak_ptr<RedisClient> weak = client;
    const auto on_bytes = [weak](const std::string& bytes) {
      if (const auto self = weak.lock()) {
        self->received_ += bytes;
        self->TakeReplies();
      }
    };
    const auto on_close = [weak] {
      if (const auto self = weak.lock()) {
        self->connection_ = nullptr;
        self->TakeReplies();
      }
    };
    client->connection_ =
        server->ConnectRedis(CredentialsOf(to.login), to.is_cluster_port, {on_bytes, on_close});
  }
  return client;
}

void Ports::Avoid(std::set<NodeIndex> nodes) {
  avoided_ = std::move(nodes);
  for (const NodeIndex node : avoided_) {
    if (SimServer* const server = run_.host->server(node)) server->LoseClients();
  }
}

Duration Ports::DrawDelay() {
  const bool is_long = run_.safety_phase && random_.Chance(1, 100);
  return random_.Exponential(std::chrono::microseconds(is_long ? 300'000 : 200));
}

std::shared_ptr<SimCall> Ports::Open(const Endpoint& to, const std::string& method,
                                     SimCall::Events events) {
  SimServer* const server = ServerAt(to.node);
  if (server == nullptr) {
    run_.After({}, [end = events.on_end] {
      end({grpc::StatusCode::UNAVAILABLE, "the node is down"});
    });
    return nullptr;
  }
  events.on_message = [this, mark = "served." + method,
                       take = events.on_message](std::string bytes) {
    run_.record.Mark(mark);
    take(std::move(bytes));
  };
  return server->Call("flotilla.v1." + method, CredentialsOf(to.login), SimCall::kNoTimeout,
                      std::move(events));
}

void Ports::Call(const Endpoint& to, const std::string& method,
                 const google::protobuf::Message& request,
                 std::function<void(const grpc::Status&, const std::vector<std::string>&)> done) {
  const auto responses = std::make_shared<std::vector<std::string>>();
  const auto call =
      Open(to, method,
           {[responses](std::string bytes) { responses->push_back(std::move(bytes)); },
            [responses, done = std::move(done)](const grpc::Status& status) {
              done(status, *responses);
            }});
  if (call == nullptr) return;
  call->Send(request);
  call->CloseSend();
}

std::shared_ptr<SimExchange> Ports::Http(const Endpoint& to, const std::string& method,
                                         const std::string& target, HttpHeaders headers,
                                         const std::string& body, const HttpDone& done,
                                         std::function<void(std::string)> on_part) {
  if (!to.login.user.empty()) headers["Authorization"] = AuthorizationOf(to.login);
  if (SimServer* const server = ServerAt(to.node))
    return server->Http(method, target, headers, body, done, std::move(on_part));
  run_.After({}, [done] { done(0, {}, ""); });
  return nullptr;
}

void Ports::Send(const Endpoint& to, const v1::PipelineOperation& operation, OnResult done) {
  const OnResult later = [this, &name = FieldOfOperation(operation).name(),
                          done = std::move(done)](const v1::PipelineResult& result) {
    if (!result.has_error()) run_.record.Mark("served." + name);
    run_.After(DrawDelay(), [done, result] { done(result); });
  };
  run_.After(DrawDelay(), [this, to, operation, later] {
    if (random_.Chance(2, 3) || !SendUnary(to, operation, later))
      SendInPipeline(to, operation, later);
  });
}

bool Ports::SendUnary(const Endpoint& to, const v1::PipelineOperation& operation,
                      const OnResult& done) {
  const std::string method = UnaryMethodOf(operation);
  if (method.empty()) return false;
  const FieldDescriptor& field = FieldOfOperation(operation);
  Call(to, method, v1::PipelineOperation::GetReflection()->GetMessage(operation, &field),
       [&field, done](const grpc::Status& status, const auto& responses) {
         if (!status.ok()) return done(ResultOfError(ErrorOfStatus(status)));
         v1::PipelineResult result;
         const FieldDescriptor* const response =
             v1::PipelineResult::descriptor()->FindFieldByName(field.name());
         v1::PipelineResult::GetReflection()
             ->MutableMessage(&result, response)
             ->ParseFromString(responses.at(0));
         done(result);
       });
  return true;
}

void Ports::SendInPipeline(const Endpoint& to, const v1::PipelineOperation& operation,
                           const OnResult& done) {
  Pipeline& pipeline = pipelines_[{to.node, to.login.user, to.login.secret}];
  const auto on_message = [this, &pipeline](const std::string& bytes) {
    v1::PipelineResponse response;
    response.ParseFromString(bytes);
    for (const v1::PipelineResult& result : response.results()) {
      const auto waiting = pipeline.pending.extract(result.id());
      if (waiting.empty())
        return run_.record.Fail("impossible answer: an operation gets two results");
      waiting.mapped()(result);
    }
  };
  const auto on_end = [&pipeline](const grpc::Status& status) {
    const v1::Error error = ErrorOfStatus({status.error_code(), status.error_message()});
    for (const auto& [id, waiting] : std::exchange(pipeline, {}).pending)
      waiting(ResultOfError(error));
  };
  if (pipeline.call == nullptr && pipeline.pending.empty())
    pipeline.call = Open(to, "KvService/Pipeline", {on_message, on_end});
  v1::PipelineRequest request;
  (*request.add_operations() = operation).set_id(++operations_);
  pipeline.pending.emplace(operations_, done);
  if (pipeline.call != nullptr) pipeline.call->Send(request);
}

std::vector<std::string> MarksOfAllOperations() {
  std::vector<std::string> marks;
  for (int i = 0; i < AllOperations().field_count(); ++i)
    marks.push_back("served." + AllOperations().field(i)->name());
  for (const std::string name : {"KvService", "LeaseService", "SnapshotService", "WatchService",
                                 "AuthService", "CoordinationAdminService"}) {
    for (int i = 0; i < ServiceNamed(name).method_count(); ++i)
      marks.push_back(absl::StrCat("served.", name, "/", ServiceNamed(name).method(i)->name()));
  }
  const auto add = [&marks](const auto& table) {
    for (const auto& command : table) {
      // No client can send a name in capitals.
      if (command.name[0] >= 'a') marks.push_back("served.redis." + std::string(command.name));
    }
  };
  add(kv::redis::AllCommands());
  for (const auto table : server::redis::AllNodeCommands()) add(table);
  return marks;
}

}  // namespace flotilla::simulation::store
