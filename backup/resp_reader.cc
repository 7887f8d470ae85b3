#include "backup/resp_reader.h"

#include <algorithm>
#include <optional>

#include "base/decimal.h"
#include "base/status_macros.h"

namespace flotilla::backup {

namespace {

constexpr size_t kMaxReplyBytes = 64 << 20;
constexpr size_t kMaxLineBytes = 64 << 10;
constexpr int kMaxReplyDepth = 8;

absl::Status NotResp() { return absl::UnavailableError("the reply is not in Redis's protocol"); }

}  // namespace

absl::StatusOr<Reply> RespReader::Next(const Sink& sink) {
  budget_ = kMaxReplyBytes;
  is_discarding_ = false;
  Reply reply;
  FLOTILLA_RETURN_IF_ERROR(Parse(reply, 0, sink));
  if (is_discarding_) return Reply{.kind = Reply::Kind::kDiscarded};
  return reply;
}

absl::Status RespReader::Parse(Reply& reply, int depth, const Sink& sink) {
  std::string line;
  FLOTILLA_RETURN_IF_ERROR(ReadLine(line));
  if (line.empty() || depth > kMaxReplyDepth) return NotResp();
  const char type = line.front();
  if (type == '+' || type == '-') {
    if (Spend(line.size(), 1))
      reply = {type == '+' ? Reply::Kind::kString : Reply::Kind::kError, line.substr(1)};
    return absl::OkStatus();
  }
  const std::optional<int64_t> number = ParseNumber<int64_t>(std::string_view(line).substr(1));
  if (!number.has_value() || (type != ':' && type != '$' && type != '*')) return NotResp();
  if (type == ':') reply = {.kind = Reply::Kind::kNumber, .number = *number};
  if (type == ':' || *number < 0) return absl::OkStatus();
  const auto size = static_cast<size_t>(*number);
  reply.kind = type == '$' ? Reply::Kind::kString : Reply::Kind::kArray;
  if (type == '$') return ReadString(size, reply.text);
  if (sink != nullptr) return PassOn(size, sink);
  if (Spend(size, sizeof(Reply))) reply.elements.resize(size);
  // A discarded reply is read to its end, so that the connection can ask for a smaller one.
  Reply unused;
  for (size_t i = 0; i < size; ++i)
    FLOTILLA_RETURN_IF_ERROR(
        Parse(is_discarding_ ? unused : reply.elements[i], depth + 1, nullptr));
  return absl::OkStatus();
}

absl::Status RespReader::PassOn(size_t count, const Sink& sink) {
  for (; count > 0; --count) {
    FLOTILLA_ASSIGN_OR_RETURN(Reply element, Next());
    sink(std::move(element));
  }
  return absl::OkStatus();
}

absl::Status RespReader::ReadLine(std::string& line) {
  size_t end = 0;
  while ((end = buffer_.find("\r\n", offset_)) == std::string::npos) {
    if (buffer_.size() - offset_ > kMaxLineBytes) return NotResp();
    FLOTILLA_RETURN_IF_ERROR(Refill());
  }
  line.assign(buffer_, offset_, end - offset_);
  offset_ = end + 2;
  return absl::OkStatus();
}

absl::Status RespReader::ReadString(size_t size, std::string& text) {
  size_t kept = std::min(size, kMaxStringBytes);
  if (!Spend(kept, 1)) kept = 0;
  text.reserve(kept);
  while (size > 0) {
    if (offset_ == buffer_.size()) FLOTILLA_RETURN_IF_ERROR(Refill());
    const size_t part = std::min(size, buffer_.size() - offset_);
    text.append(buffer_, offset_, std::min(part, kept - text.size()));
    offset_ += part;
    size -= part;
  }
  std::string rest;
  FLOTILLA_RETURN_IF_ERROR(ReadLine(rest));
  return rest.empty() ? absl::OkStatus() : NotResp();
}

bool RespReader::Spend(size_t count, size_t bytes_each) {
  is_discarding_ |= count > budget_ / bytes_each;
  if (!is_discarding_) budget_ -= count * bytes_each;
  return !is_discarding_;
}

absl::Status RespReader::Refill() {
  buffer_.erase(0, std::exchange(offset_, 0));
  return fill_(buffer_);
}

absl::StatusOr<Reply> ParseReply(std::string text) {
  return RespReader([](std::string&) { return NotResp(); }, std::move(text)).Next();
}

}  // namespace flotilla::backup
