#include "server/core/redis/connection.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/limit.h"
#include "server/core/redis/blocking_command.h"
#include "server/core/redis/channel_commands.h"
#include "server/core/redis/login.h"
#include "server/core/redis/script_commands.h"

namespace flotilla::server::redis {

namespace {

FLOTILLA_LIMIT(size_t, kReadAheadBytes, 128 << 10, 512);
// A command or a read of this size is always let in. The longest login fits.
constexpr size_t kLittleInput = 4 << 10;
constexpr size_t kUncountedInput = 4 * kLittleInput;
FLOTILLA_LIMIT(size_t, kLittleOutput, 16 << 10, 64);
FLOTILLA_LIMIT(size_t, kOutputBeforeLogin, 2 << 10, 64);

bool RunsAtOnceInMulti(const std::string& name) {
  return name == "exec" || name == "discard" || name == "multi" || name == "watch" ||
         name == "quit" || name == "reset";
}

void BeginBlocking(Client& client, const Words& words, ReplyTo done) {
  client.service.blocked.Begin(client, words, std::move(done));
}
constexpr NodeCommand kBlockingCommand = {"blocking", -3, nullptr, BeginBlocking};

// Each key of a blocking command takes a read, and a place in a queue.
size_t MemoryToBlock(const Words& words) {
  const kv::redis::KeyIndexes keys = kv::redis::FindCommand(words[0])->KeysIn(words);
  return (keys.end - keys.first) * kCallBytes + BytesOf(words);
}

bool NeedsNoLogin(const std::string& name) {
  return name == "auth" || name == "hello" || name == "quit" || name == "reset";
}

constexpr const char* kNoDatabaseSelected =
    "-ERR the last SELECT has failed; select a database from 0 to 15\r\n";

bool NeedsDatabase(const Lookup& found, const std::string& name) {
  return found.on_keys != nullptr || name == "watch" || name == "script" ||
         name.starts_with("eval") ||
         std::ranges::count(KeyspaceCommands(), name, &NodeCommand::name) > 0;
}

}  // namespace

RedisConnection::RedisConnection(Service& service, std::string address, Task on_progress,
                                 bool on_cluster_port)
    : client_{.service = service,
              .on_cluster_port = on_cluster_port,
              .auth = std::make_shared<AuthContext>(
                  service.gateway.guard(), CallerCredentials{.address = std::move(address)})},
      on_progress_(std::move(on_progress)),
      parser_(service.options.limits->max_command_bytes),
      input_(service.input, InputShare::kLoggedIn),
      account_(service.gateway.budget()) {
  service.clients[client_.id] = &client_;
  client_.subscriber.push = [this](std::string_view bytes) { return Push(bytes); };
  client_.subscriber.disconnect = [this](std::string_view why) { DisconnectSubscriber(why); };
}

RedisConnection::~RedisConnection() {
  client_.service.subscriptions.RemoveAll(client_);
  client_.service.clients.erase(client_.id);
}

void RedisConnection::SetCertifiedUser(std::string user, WallTime until) {
  client_.auth = std::make_shared<AuthContext>(
      client_.service.gateway.guard(),
      CallerCredentials{.address = client_.auth->credentials().address,
                        .certified_user = std::move(user),
                        .certified_until = until});
}

bool RedisConnection::NeedsLogin() const { return LacksLogin(client_); }

size_t RedisConnection::BytesWanted() const {
  // A client that is stuck in sending would never read its last replies.
  if (discards_input_ || quits()) return kReceiveBytesMax;
  const size_t limit = client_.service.input.limit(InputShare::kLoggedIn);
  const size_t free = FreeInputBytes();
  if (free < limit / 8 || NeedsLogin()) return !busy_ && HasRoomForReplies() ? kLittleInput : 0;
  if (parser_.buffered() + backlog_.size() < kReadAheadBytes) return kReceiveBytesMax;
  // The client may be one that reads only after it has sent its whole pipeline.
  const bool may_pile_up = free > limit / 2 && backlog_.size() < limit / 4;
  return may_pile_up && !HasRoomForReplies() ? kReceiveBytesMax : 0;
}

// Many clients send a whole pipeline before they read, so replies may pile up far.
bool RedisConnection::HasRoomForReplies() const {
  if (output_.size() < kOutputBeforeLogin) return true;
  return (output_.size() < kLittleOutput || account_.room() > 0) && !NeedsLogin();
}

void RedisConnection::Receive(std::string_view bytes) {
  if (discards_input_ || quits()) return;
  seconds_silent_ = 0;
  if (backlog_.empty() && parser_.buffered() < kReadAheadBytes) {
    parser_.Add(bytes);
  } else {
    backlog_.Append(bytes);
  }
  ProcessInput();
}

void RedisConnection::OnSent(size_t bytes) {
  seconds_unread_ = seconds_silent_ = 0;
  output_.Consume(bytes);
  CountOutput();
  ProcessInput();
}

std::optional<Reply> RedisConnection::Tick(bool awaits_handshake) {
  RecheckSubscriber(client_);
  if (disconnect_reason_.has_value()) return disconnect_reason_;
  seconds_without_login_ = awaits_handshake || NeedsLogin() ? seconds_without_login_ + 1 : 0;
  seconds_unread_ = output_.empty() ? 0 : std::min(seconds_unread_, kStallSeconds) + 1;
  const bool is_running = busy_ && !client_.service.blocked.IsBlocked(client_);
  seconds_silent_ = is_running ? 0 : std::min(seconds_silent_, kStallSeconds) + 1;
  // A password may wait long for its check, which is the node's delay.
  if (seconds_without_login_ > (busy_ ? 2 : 1) * kLoginSeconds) {
    return Error(absl::StrCat(awaits_handshake ? "ERR no valid TLS handshake" : "NOAUTH no login",
                              " within ", kLoginSeconds, " seconds"));
  }
  const AnswerBudget& answers = client_.service.gateway.budget();
  const bool is_unread = seconds_unread_ > kStallSeconds;
  if (is_unread && output_.size() >= kLittleOutput && answers.free() < answers.used())
    return Error("ERR the client reads no replies, and others need request.max-answer-size");
  if (seconds_silent_ > kStallSeconds && input_.bytes() > 0 &&
      FreeInputBytes() < client_.service.input.limit(InputShare::kLoggedIn) / 4) {
    return Error("ERR the client's input has stalled, and others need request.max-input-size");
  }
  if (is_unread && !HasRoomForReplies() && BytesWanted() == 0) {
    DiscardInput();
    next_ = Parsed{
        .error = Error("ERR the pipeline is too long to be sent before its replies are read; "
                       "this command and the later ones have not run"),
        .is_fatal = true};
  }
  // Other connections may have made room.
  ProcessInput();
  return std::nullopt;
}

void RedisConnection::OnHangUp() {
  if (client_.hung_up_at.has_value()) return;
  client_.hung_up_at = client_.service.gateway.clock().Now();
  client_.service.blocked.OnHangUp(client_);
}

void RedisConnection::Abort() {
  client_.service.subscriptions.RemoveAll(client_);
  OnHangUp();
  client_.quits = true;
  DiscardInput();
  output_.Clear();
  CountInput();
  CountOutput();
}

void RedisConnection::DiscardInput() {
  discards_input_ = true;
  backlog_.Clear();
  parser_.Clear();
  next_.reset();
  client_.transaction.reset();
}

void RedisConnection::ProcessInput() {
  if (processing_) return;
  const bool has_work = next_.has_value() || parser_.buffered() > 0 || !backlog_.empty() ||
                        !batch_.empty() || !to_publish_.empty();
  if (has_work && !busy_ && !quits()) {
    processing_ = true;
    client_.service.topology.Refresh();
    UserTurns& turns = client_.service.turns;
    if (!turns.Repeat(client_.auth->user(), [this] { return Step() && !busy_ && !quits(); }))
      turns.Await(client_.auth->user(), Pause());
    processing_ = false;
  }
  CountInput();
}

bool RedisConnection::Step() {
  if ((batch_.empty() || batch_.has_begun()) && !HasRoomForReplies()) return false;
  if (batch_.has_begun()) {
    batch_.Run(Pause());
    return true;
  }
  if (!next_.has_value()) {
    const bool is_logged_in = !NeedsLogin();
    const size_t affordable = is_logged_in ? parser_.command_memory() + FreeInputBytes() : 0;
    parser_.set_command_bytes_max(client_.service.options.limits->max_command_bytes);
    next_ = parser_.Next({is_logged_in, std::max(kLittleInput, affordable)});
  }
  if (next_.has_value() && Dispatch(*next_)) {
    ++client_.service.commands;
    next_.reset();
  } else if (!batch_.empty()) {
    batch_.Run(Pause());
  } else if (!to_publish_.empty()) {
    PublishGathered();
  } else if (!backlog_.empty()) {
    // One chunk a turn, or a long pipeline would keep the node's thread to itself.
    parser_.Add(backlog_.front());
    backlog_.Consume(backlog_.front().size());
    client_.service.gateway.executor().Post(Pause());
  } else {
    return false;
  }
  return true;
}

bool RedisConnection::Dispatch(Parsed& parsed) {
  client_.CancelReadOnlyIfListed();
  Words& words = parsed.words;
  Lookup found = parsed.error.empty() ? LookUp(words) : Lookup{.error = parsed.error};
  if (auto refusal = RefuseInSubscribedMode(client_, found)) found = {.error = *std::move(refusal)};
  if (found.on_keys != nullptr && words[0] == "copy")
    kv::redis::RemoveOwnDatabase(words, client_.database);
  if (found.error.empty() && (found.on_keys != nullptr || !NeedsNoLogin(words[0]))) {
    std::optional<Reply> refusal = RefuseUnauthenticated(client_);
    if (!refusal.has_value()) refusal = RefuseStatus(client_, words);
    if (refusal.has_value()) {
      found = {.error = *std::move(refusal)};
    } else if (client_.database == kNoDatabase && NeedsDatabase(found, words[0])) {
      found = {.error = kNoDatabaseSelected};
    } else if (!HasMemoryFor(found, parsed)) {
      found = {.error = kNoMemoryForInput};
    }
  }
  if (GatherPublish(found, parsed)) return true;
  if (!to_publish_.empty()) return false;
  const bool writes_keys = found.on_keys != nullptr && found.on_keys->Has(kv::redis::kWrites);
  if (found.on_keys != nullptr && !client_.transaction.has_value()) {
    if (BlockingCommand::MayBlock(*found.on_keys, words)) {
      found = {.on_node = &kBlockingCommand};
    } else if (NeedsJob(*found.on_keys, words)) {
      found = {.on_node = &CommandAsJob()};
    }
  }
  if (found.on_keys != nullptr && !client_.transaction.has_value()) {
    if (!batch_.Accepts(*found.on_keys, words)) return false;
    batch_.Add(*found.on_keys, std::move(words));
  } else if (const auto slot = found.on_node != nullptr && !client_.transaction.has_value()
                                   ? SlotOfScript(words)
                                   : std::nullopt) {
    return batch_.TryAddScript(*slot, words);
  } else if (!batch_.empty()) {
    return false;
  } else if (!found.error.empty()) {
    AppendReply(Refuse(parsed, found.error));
  } else if (client_.transaction.has_value() && !RunsAtOnceInMulti(words[0])) {
    AppendReply(Enqueue(client_, found, std::move(words)));
  } else if (found.on_node->begin == nullptr) {
    AppendReply(WithinBudget(client_, found.on_node->answer(client_, words), /*writes=*/false));
  } else {
    Begin(*found.on_node, parsed, writes_keys);
  }
  return true;
}

// The parser has checked the command alone. This checks what running or keeping it adds.
bool RedisConnection::HasMemoryFor(const Lookup& found, const Parsed& parsed) const {
  const size_t free = FreeInputBytes();
  const std::string& name = parsed.words[0];
  if (client_.transaction.has_value() ? !RunsAtOnceInMulti(name) : name == "watch") {
    const size_t uncounted = std::min(parsed.memory, kLittleInput);
    return uncounted <= free || TransactionBytes() + parsed.memory <= kLittleInput;
  }
  if (found.on_keys != nullptr && found.on_keys->Has(kv::redis::kBlocks))
    return MemoryToBlock(parsed.words) <= std::max(kUncountedInput, free);
  return found.on_keys == nullptr ||
         batch_.call_memory() + PipelineBatch::CallMemoryOf(*found.on_keys, parsed.words) <=
             std::max(kUncountedInput, free);
}

Reply RedisConnection::Refuse(const Parsed& parsed, const Reply& error) {
  const auto is_named = [&](std::string_view name) {
    return !parsed.words.empty() && Is(parsed.words[0], name);
  };
  const bool is_malformed_exec = is_named("exec") && error == WrongArity("exec");
  const bool is_end = is_named("exec") || (is_named("discard") && parsed.words.size() == 1);
  // The client takes the transaction for ended, and would get QUEUED for its next commands.
  if (is_malformed_exec || (is_end && client_.transaction.has_value())) {
    client_.transaction.reset();
    client_.watched.clear();
    client_.watch_failed = false;
  }
  if (client_.transaction.has_value()) client_.transaction->has_error = true;
  // The client may have sent its EXEC already, which must not run unguarded.
  const bool names_keys = !parsed.error.empty() || parsed.words.size() > 1;
  client_.watch_failed |= names_keys && is_named("watch");
  // A web page can make a browser send commands to loopback, in the body of a request.
  const bool is_http = is_named("post") || is_named("host:");
  client_.quits = parsed.is_fatal || is_http;
  if (is_malformed_exec)
    return "-EXECABORT Transaction discarded because of:" + error.substr(error.find(' '));
  return is_http ? "" : error;
}

Task RedisConnection::Pause() {
  busy_ = true;
  return [self = shared_from_this()] {
    self->busy_ = false;
    // What has been answered makes room for the next command.
    self->CountInput();
    self->ProcessInput();
    self->on_progress_();
  };
}

void RedisConnection::Begin(const NodeCommand& command, const Parsed& parsed, bool writes_keys) {
  const bool is_exec = command.name == "exec";
  const bool writes =
      writes_keys || is_exec || (IsScriptStep(command) && !command.name.ends_with("_ro"));
  running_bytes_ = parsed.memory + (is_exec ? TransactionBytes() : 0);
  // An element that has been popped is never replaced by an error.
  const bool blocks = &command == &kBlockingCommand;
  if (blocks) running_bytes_ += MemoryToBlock(parsed.words);
  command.begin(client_, parsed.words,
                [this, writes, blocks, resume = Pause()](Reply reply) mutable {
                  running_bytes_ = 0;
                  if (!blocks) reply = WithinBudget(client_, std::move(reply), writes);
                  AppendReply(reply);
                  resume();
                });
}

bool RedisConnection::GatherPublish(const Lookup& found, Parsed& parsed) {
  if (found.on_node == nullptr || !IsPublish(parsed.words) || client_.transaction.has_value())
    return false;
  const bool is_alone = to_publish_.empty() && parser_.buffered() == 0;
  if (is_alone || !batch_.empty() || running_bytes_ + parsed.memory > kReadAheadBytes ||
      !RefusePublish(client_, parsed.words).ok()) {
    return false;
  }
  running_bytes_ += parsed.memory;
  to_publish_.push_back(std::move(parsed.words));
  return true;
}

void RedisConnection::PublishGathered() {
  Publish(client_, std::exchange(to_publish_, {}),
          [this, resume = Pause()](const std::vector<Reply>& replies) mutable {
            running_bytes_ = 0;
            for (const Reply& reply : replies) AppendReply(reply);
            resume();
          });
}

bool RedisConnection::Push(std::string_view bytes) {
  if (output_.size() + bytes.size() > kLittleOutput && bytes.size() > account_.room()) return false;
  if (output_.empty()) on_progress_();
  AppendReply(bytes);
  return true;
}

void RedisConnection::DisconnectSubscriber(std::string_view why) {
  client_.service.subscriptions.RemoveAll(client_);
  client_.quits = true;
  disconnect_reason_ = Error(std::string("ERR ").append(why));
  on_progress_();
}

void RedisConnection::AppendReply(std::string_view reply) {
  client_.service.limit_refusals.Note(reply, *client_.auth);
  output_.Append(reply);
  CountOutput();
}

size_t RedisConnection::FreeInputBytes() const {
  const InputBudget& budget = client_.service.input;
  return budget.limit(InputShare::kLoggedIn) - budget.used();
}

size_t RedisConnection::TransactionBytes() const {
  return client_.watched.memory() +
         (client_.transaction.has_value() ? client_.transaction->memory : 0);
}

void RedisConnection::CountInput() {
  const size_t held = backlog_.memory() + parser_.memory() +
                      (next_.has_value() ? next_->memory : 0) + batch_.memory() + running_bytes_ +
                      TransactionBytes();
  // One read's commands can overshoot. Taking what is left then stops all further growth.
  if (!input_.Resize(held - std::min(held, kUncountedInput)))
    static_cast<void>(input_.Grow(std::min(held - input_.bytes(), FreeInputBytes())));
}

void RedisConnection::CountOutput() {
  const size_t counted = account_.held();
  const size_t held = output_.memory();
  if (held > counted) account_.Take(held - counted);
  if (held < counted) account_.Release(counted - held);
}

}  // namespace flotilla::server::redis
