#include "server/redis/connection.h"

#include <utility>

#include "server/redis/login.h"

namespace flotilla::server::redis {

namespace {

constexpr size_t kInputBytesMax = 128 << 10;
constexpr size_t kLittleOutput = 16 << 10;

bool RunsAtOnceInMulti(const std::string& name) {
  return name == "exec" || name == "discard" || name == "multi" || name == "watch" ||
         name == "quit" || name == "reset";
}

bool NeedsNoLogin(const std::string& name) {
  return name == "auth" || name == "hello" || name == "quit" || name == "reset";
}

}  // namespace

RedisConnection::RedisConnection(Service& service, std::string address, Task on_progress)
    : client_{.service = service,
              .auth = std::make_shared<AuthContext>(
                  service.gateway.guard(), CallerCredentials{.address = std::move(address)})},
      on_progress_(std::move(on_progress)),
      parser_(service.options.limits.max_command_bytes),
      account_(service.gateway.budget()) {
  service.clients[client_.id] = &client_;
}

RedisConnection::~RedisConnection() { client_.service.clients.erase(client_.id); }

void RedisConnection::SetCertifiedUser(std::string user, WallTime until) {
  client_.auth = std::make_shared<AuthContext>(
      client_.service.gateway.guard(),
      CallerCredentials{.address = client_.auth->credentials().address,
                        .certified_user = std::move(user),
                        .certified_until = until});
}

bool RedisConnection::WantsInput() const { return !quits() && parser_.buffered() < kInputBytesMax; }

// Many clients send a whole pipeline before they read, so replies may pile up far.
bool RedisConnection::HasRoomForReplies() const {
  return output().size() < kLittleOutput || account_.room() > 0;
}

void RedisConnection::Receive(std::string_view bytes) {
  parser_.Add(bytes);
  ProcessInput();
}

void RedisConnection::OnSent(size_t bytes) {
  account_.Release(bytes);
  sent_ += bytes;
  if (sent_ >= output_.size() / 2) output_.erase(0, std::exchange(sent_, 0));
  if (output_.empty() && output_.capacity() > kLittleOutput) output_.shrink_to_fit();
  ProcessInput();
}

void RedisConnection::ProcessInput() {
  if (busy_ || processing_ || (!next_.has_value() && parser_.buffered() == 0)) return;
  processing_ = true;
  client_.service.topology.Refresh();
  while (!busy_ && !quits() && (!batch_.empty() || HasRoomForReplies())) {
    if (!next_.has_value()) next_ = parser_.Next();
    if (next_.has_value() && Dispatch(*next_)) {
      ++client_.service.commands;
      next_.reset();
    } else if (batch_.empty()) {
      break;
    } else {
      batch_.Run(AwaitReply());
    }
  }
  processing_ = false;
}

bool RedisConnection::Dispatch(Parsed& parsed) {
  Words& words = parsed.words;
  Lookup found = parsed.error.empty() ? LookUp(words) : Lookup{.error = parsed.error};
  if (found.error.empty() && (found.on_keys != nullptr || !NeedsNoLogin(words[0]))) {
    if (std::optional<Reply> refusal = RefuseUnauthenticated(client_))
      found = {.error = *std::move(refusal)};
  }
  if (found.on_keys != nullptr && !client_.transaction.has_value()) {
    if (!batch_.HasRoomFor(words)) return false;
    batch_.Add(*found.on_keys, std::move(words));
  } else if (!batch_.empty()) {
    return false;
  } else if (!found.error.empty()) {
    AppendReply(Refuse(parsed, found.error));
  } else if (client_.transaction.has_value() && !RunsAtOnceInMulti(words[0])) {
    AppendReply(Enqueue(client_, found, std::move(words)));
  } else if (found.on_node->answer != nullptr) {
    AppendReply(found.on_node->answer(client_, words));
  } else {
    found.on_node->begin(client_, words, AwaitReply());
  }
  return true;
}

Reply RedisConnection::Refuse(const Parsed& parsed, const Reply& error) {
  if (client_.transaction.has_value()) client_.transaction->has_error = true;
  // A web page can make a browser send commands to loopback, in the body of a request.
  const bool is_http =
      !parsed.words.empty() && (Is(parsed.words[0], "post") || Is(parsed.words[0], "host:"));
  client_.quits = parsed.is_fatal || is_http;
  return is_http ? "" : error;
}

ReplyTo RedisConnection::AwaitReply() {
  busy_ = true;
  return [self = shared_from_this()](const Reply& reply) {
    self->busy_ = false;
    self->AppendReply(reply);
    self->ProcessInput();
    self->on_progress_();
  };
}

void RedisConnection::AppendReply(const Reply& reply) {
  account_.Take(reply.size());
  output_ += reply;
}

}  // namespace flotilla::server::redis
