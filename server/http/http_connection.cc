#include "server/http/http_connection.h"

#include <poll.h>

#include <array>
#include <utility>

#include "absl/strings/match.h"
#include "base/status_macros.h"

namespace flotilla::server {

namespace {

constexpr const char* kUseTls =
    "HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\nthis port requires HTTPS\n";

}  // namespace

HttpConnection::HttpConnection(Descriptor socket, const CredentialsFactory& credentials,
                               MonoTime now)
    : socket_(std::move(socket), credentials, kUseTls), accepted_(now) {}

bool HttpConnection::IsOver(MonoTime now) const {
  return stage_ == Stage::kDone ||
         now >= accepted_ + std::chrono::seconds(head_.has_value() ? 30 : 5);
}

short HttpConnection::events() const {
  if (stage_ == Stage::kWaiting) return 0;
  return stage_ == Stage::kSending || socket_.WaitsToWrite() ? POLLOUT : POLLIN;
}

std::optional<HttpRequest> HttpConnection::Advance() {
  if (stage_ == Stage::kReceiving) return Receive();
  // Only a broken connection has events meanwhile.
  if (stage_ == Stage::kWaiting) stage_ = Stage::kDone;
  Send();
  return std::nullopt;
}

std::optional<HttpRequest> HttpConnection::Receive() {
  std::array<char, 16 << 10> buffer;
  while (true) {
    const ClientSocket::Transfer got = socket_.Read(buffer);
    received_.append(buffer.data(), got.bytes);
    if (!head_.has_value()) {
      head_ = ParseHttpRequest(received_);
      if (head_.has_value() && head_->status == 200 &&
          absl::EqualsIgnoreCase(AbslView(head_->Header("expect")), "100-continue")) {
        socket_.Write("HTTP/1.1 100 Continue\r\n\r\n");
      }
    }
    if (head_.has_value() &&
        (head_->status != 200 || received_.size() >= head_->head_bytes + head_->body_bytes)) {
      break;
    }
    if (got.has_ended) stage_ = Stage::kDone;
    if (got.bytes < buffer.size()) return std::nullopt;
  }
  stage_ = Stage::kWaiting;
  HttpRequest request = *head_;
  request.body = std::exchange(received_, {}).substr(request.head_bytes, request.body_bytes);
  return request;
}

void HttpConnection::Reply(const HttpReply& reply) {
  reply_ = FormatHttpReply(reply, head_->head_only);
  stage_ = Stage::kSending;
  Send();
}

void HttpConnection::Send() {
  while (stage_ == Stage::kSending) {
    const ClientSocket::Transfer put = socket_.Write(std::string_view(reply_).substr(sent_));
    sent_ += put.bytes;
    if (sent_ == reply_.size()) socket_.Shutdown();
    if (put.has_ended || sent_ == reply_.size()) stage_ = Stage::kDone;
    if (put.bytes == 0) return;
  }
}

}  // namespace flotilla::server
