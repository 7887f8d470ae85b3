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
  Reply reply;
  FLOTILLA_RETURN_IF_ERROR(Parse(reply, 0, sink));
  return reply;
}

absl::Status RespReader::Parse(Reply& reply, int depth, const Sink& sink) {
  std::string line;
  FLOTILLA_RETURN_IF_ERROR(ReadLine(line));
  if (line.empty() || depth > kMaxReplyDepth) return NotResp();
  const char type = line.front();
  if (type == '+' || type == '-') {
    reply = {type == '+' ? Reply::Kind::kString : Reply::Kind::kError, line.substr(1)};
    return Spend(line.size(), 1);
  }
  const std::optional<int64_t> number = ParseNumber<int64_t>(std::string_view(line).substr(1));
  if (!number.has_value() || (type != ':' && type != '$' && type != '*')) return NotResp();
  if (type == ':') reply = {.kind = Reply::Kind::kNumber, .number = *number};
  if (type == ':' || *number < 0) return absl::OkStatus();
  const auto size = static_cast<size_t>(*number);
  reply.kind = type == '$' ? Reply::Kind::kString : Reply::Kind::kArray;
  if (type == '$') return ReadString(size, reply.text);
  if (sink != nullptr) return PassOn(size, sink);
  FLOTILLA_RETURN_IF_ERROR(Spend(size, sizeof(Reply)));
  reply.elements.resize(size);
  for (Reply& element : reply.elements)
    FLOTILLA_RETURN_IF_ERROR(Parse(element, depth + 1, nullptr));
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
  const size_t kept = std::min(size, kMaxStringBytes);
  FLOTILLA_RETURN_IF_ERROR(Spend(kept, 1));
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

absl::Status RespReader::Spend(size_t count, size_t bytes_each) {
  if (count > budget_ / bytes_each) return absl::ResourceExhaustedError("a reply exceeds 64 MiB");
  budget_ -= count * bytes_each;
  return absl::OkStatus();
}

absl::Status RespReader::Refill() {
  buffer_.erase(0, std::exchange(offset_, 0));
  return fill_(buffer_);
}

absl::StatusOr<Reply> ParseReply(std::string text) {
  return RespReader([](std::string&) { return NotResp(); }, std::move(text)).Next();
}

}  // namespace flotilla::backup
