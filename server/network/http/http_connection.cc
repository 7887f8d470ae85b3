#include "server/network/http/http_connection.h"

#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <span>
#include <utility>

namespace flotilla::server {

namespace {

constexpr const char* kUseTls =
    "HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\nthis port requires HTTPS\n";

// A client that reads until the connection closes waits this long. One that asks for keep-alive, or
// has used it, gets more than the minute for which load balancers keep their connections.
constexpr std::chrono::seconds kShortWait{5};
constexpr std::chrono::seconds kLongKeepAlive{75};
constexpr std::chrono::seconds kLongWait{30};

// A head up to this size stays outside the budget, so that a probe or a login always gets in.
constexpr size_t kSmallHeadBytes = 4 << 10;
constexpr size_t kReadBytes = 16 << 10;
// Connections take turns.
constexpr int kReadsPerTurn = 16;

HttpRefusal NoRoomForInput() {
  return {503, "too much input is being received on this node", "OVERLOADED"};
}

// Assigning an empty string would keep the memory.
void FreeString(std::string& text) { std::string().swap(text); }

}  // namespace

HttpConnection::HttpConnection(Descriptor socket, const Environment& environment)
    : environment_(environment),
      socket_(std::move(socket), environment.credentials, {.plain_text = kUseTls}),
      stage_began_(environment.clock.Now()),
      deadline_(stage_began_ + kShortWait),
      reserved_(environment.budget, InputShare::kAnonymous) {
  socket_.AdmitWithoutCertificate();
}

bool HttpConnection::is_receiving() const {
  return stage_ == Stage::kNew || stage_ == Stage::kIdle || stage_ == Stage::kHead ||
         stage_ == Stage::kBody;
}

short HttpConnection::events() const {
  if (stage_ == Stage::kWaiting) return 0;
  if (stage_ == Stage::kStreaming) return POLLRDHUP;
  return stage_ == Stage::kSending || (is_receiving() && socket_.WaitsToWrite()) ? POLLOUT : POLLIN;
}

void HttpConnection::Enter(Stage stage) {
  stage_ = stage;
  stage_began_ = environment_.clock.Now();
  const bool is_short = stage == Stage::kHead || stage == Stage::kClosing;
  deadline_ = stage_began_ + (stage == Stage::kIdle ? keep_alive_
                              : is_short            ? kShortWait
                                                    : kLongWait);
  has_work_ = is_receiving() && (!received_.empty() || may_have_more_ || input_has_ended_);
  if (stage != Stage::kClosing) return;
  socket_.Shutdown();
  FreeString(received_);
  FreeString(request_.body);
  reserved_.Shrink(reserved_.bytes());
}

std::optional<HttpRequest> HttpConnection::Advance() {
  if (is_receiving()) return Receive();
  if (stage_ == Stage::kSending) {
    Send();
  } else if (stage_ == Stage::kClosing) {
    DiscardInput();
  } else {
    // Only a connection that is broken, or that the client has closed, has events while it waits.
    Enter(Stage::kDone);
  }
  return std::nullopt;
}

std::optional<HttpRequest> HttpConnection::Receive() {
  for (int reads = 0;; ++reads) {
    if (stage_ == Stage::kBody) {
      TakeBody();
    } else {
      TakeHead();
    }
    if (!is_receiving()) break;
    if (input_has_ended_) {
      Enter(Stage::kClosing);
      break;
    }
    has_work_ = may_have_more_;
    if (reads == kReadsPerTurn || (reads > 0 && !may_have_more_)) break;
    ReadSocket();
  }
  if (stage_ != Stage::kWaiting) return std::nullopt;
  std::string body = std::exchange(request_.body, {});
  HttpRequest request = request_;
  request.body = std::move(body);
  return request;
}

void HttpConnection::ReadSocket() {
  std::array<char, kReadBytes> buffer;
  const size_t wanted = stage_ == Stage::kBody ? kReadBytes : kSmallHeadBytes;
  const ClientSocket::Transfer got = socket_.Read(std::span<char>(buffer.data(), wanted));
  received_.append(buffer.data(), got.bytes);
  may_have_more_ = got.bytes == wanted;
  input_has_ended_ = got.has_ended;
}

void HttpConnection::TakeHead() {
  // Some clients send an empty line after a body.
  size_t blank = 0;
  while (received_.compare(blank, 2, "\r\n") == 0) blank += 2;
  received_.erase(0, blank);
  if (received_.empty()) return;
  std::optional<HttpRequest> head = ParseHttpRequest(received_);
  if (!head.has_value()) {
    if (stage_ != Stage::kHead) Enter(Stage::kHead);
    if (received_.size() > kSmallHeadBytes && !reserved_.Resize(received_.capacity()))
      Refuse(NoRoomForInput());
    return;
  }
  request_ = *std::move(head);
  if (request_.refusal.has_value()) return Refuse(*std::exchange(request_.refusal, std::nullopt));
  received_.erase(0, request_.head_bytes);
  // A small body has come with the head, and needs no second visit to the handler.
  if (!request_.is_chunked && request_.body_bytes <= received_.size()) {
    request_.body = received_.substr(0, request_.body_bytes);
    request_.has_unread_body = false;
    received_.erase(0, request_.body_bytes);
  }
  received_.shrink_to_fit();
  Enter(Stage::kWaiting);
}

void HttpConnection::AskForBody(size_t max_bytes) {
  // The handler has identified the caller.
  reserved_ = InputReservation(environment_.budget, InputShare::kLoggedIn);
  body_reader_.emplace(request_, max_bytes);
  if (request_.is_http_1_0 || !request_.HeaderHas("expect", "100-continue"))
    return Enter(Stage::kBody);
  StartSending("HTTP/1.1 100 Continue\r\n\r\n", Stage::kBody);
}

void HttpConnection::TakeBody() {
  if (const auto refusal = body_reader_->Read(received_, request_.body)) return Refuse(*refusal);
  if (!reserved_.Resize(request_.head_bytes + request_.body.capacity() + received_.capacity()))
    return Refuse(NoRoomForInput());
  if (!body_reader_->is_done()) return;
  request_.has_unread_body = false;
  received_.shrink_to_fit();
  Enter(Stage::kWaiting);
}

void HttpConnection::Reply(HttpReply reply, bool may_keep_alive) {
  if (stage_ == Stage::kStreaming) return SendPart("", std::move(reply));
  if (stage_ != Stage::kWaiting) return;
  if (reply.status == 100) return AskForBody(reply.max_body_bytes);
  if (reply.ask_for_more != nullptr) return BeginStream(std::move(reply));
  // An unread body must never be taken for the next request.
  const bool stays = may_keep_alive && request_.AllowsKeepAlive() && !request_.has_unread_body;
  const bool is_reused = keep_alive_.count() > 0 || request_.HeaderHas("connection", "keep-alive");
  keep_alive_ = !stays ? std::chrono::seconds(0) : is_reused ? kLongKeepAlive : kShortWait;
  const bool head_only = std::exchange(request_, {}).head_only;
  reserved_ = InputReservation(environment_.budget, InputShare::kAnonymous);
  if (!stays) FreeString(received_);
  held_until_sent_ = std::move(reply.held_until_sent);
  StartSending(FormatHttpReply(reply, head_only, keep_alive_),
               stays ? Stage::kIdle : Stage::kClosing);
}

void HttpConnection::BeginStream(HttpReply reply) {
  const HttpRequest request = std::exchange(request_, {});
  sends_chunks_ = !request.is_http_1_0;
  FreeString(received_);
  reserved_.Shrink(reserved_.bytes());
  std::string head = FormatHttpStreamHead(reply, sends_chunks_);
  if (request.head_only) return StartSending(std::move(head), Stage::kClosing);
  SendPart(std::move(head), std::move(reply));
}

void HttpConnection::SendPart(std::string head, HttpReply part) {
  head += FormatHttpStreamPart(part, sends_chunks_);
  held_until_sent_ = std::move(part.held_until_sent);
  ask_for_more_ = std::move(part.ask_for_more);
  StartSending(std::move(head), is_stream() ? Stage::kStreaming : Stage::kClosing);
}

void HttpConnection::Refuse(const HttpRefusal& why) {
  stage_ = Stage::kWaiting;
  Reply(environment_.refuse(request_, why), /*may_keep_alive=*/false);
}

void HttpConnection::StartSending(std::string bytes, Stage then) {
  output_ = std::move(bytes);
  sent_ = 0;
  after_sending_ = then;
  Enter(Stage::kSending);
  Send();
}

void HttpConnection::Send() {
  while (sent_ < output_.size()) {
    const ClientSocket::Transfer put = socket_.Write(std::string_view(output_).substr(sent_));
    if (put.has_ended) return Enter(Stage::kDone);
    if (put.bytes == 0) return;
    sent_ += put.bytes;
  }
  FreeString(output_);
  held_until_sent_.reset();
  Enter(after_sending_);
  if (stage_ == Stage::kStreaming) ask_for_more_();
}

// Reads below TLS, since nothing needs to be decrypted.
void HttpConnection::DiscardInput() {
  std::array<char, 4 * kReadBytes> buffer;
  for (int reads = 0; reads < kReadsPerTurn; ++reads) {
    const ssize_t got = ::recv(socket_.fd(), buffer.data(), buffer.size(), 0);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (got <= 0) return Enter(Stage::kDone);
    // Many clients read the reply only after they have sent the whole body.
    deadline_ = std::min<MonoTime>(environment_.clock.Now() + kShortWait, stage_began_ + kLongWait);
  }
}

void HttpConnection::CheckDeadline(MonoTime now) {
  if (now < deadline_ || stage_ == Stage::kStreaming) return;
  // The listener finds dead hosts, so this reader is merely slow.
  if (stage_ == Stage::kSending && !environment_.is_short_of_memory()) return;
  if (stage_ == Stage::kHead) return Refuse({408, "the head of the request took more than 5 s"});
  if (stage_ == Stage::kBody) return Refuse({408, "the body of the request took more than 30 s"});
  if (stage_ == Stage::kWaiting)
    return Refuse({504, "the node gave no answer within 30 s", "DEADLINE_EXCEEDED"});
  if (stage_ == Stage::kIdle) socket_.Shutdown();
  Enter(Stage::kDone);
}

void HttpConnection::Abort(const HttpRefusal& why) {
  if (stage_ == Stage::kIdle) {
    Enter(Stage::kClosing);
  } else if (is_receiving() || stage_ == Stage::kWaiting) {
    Refuse(why);
  }
  DiscardInput();
  Enter(Stage::kDone);
}

}  // namespace flotilla::server
