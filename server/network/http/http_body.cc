#include "server/network/http/http_body.h"

#include <algorithm>
#include <charconv>
#include <system_error>

namespace flotilla::server {

namespace {

constexpr size_t kMaxChunkLineBytes = 4 << 10;

HttpRefusal MalformedChunk() { return {.message = "the chunked body is malformed"}; }

}  // namespace

HttpBodyReader::HttpBodyReader(const HttpRequest& head, size_t max_bytes)
    : is_chunked_(head.is_chunked),
      max_bytes_(max_bytes),
      next_(head.is_chunked ? Part::kChunkSize : Part::kData),
      missing_(head.body_bytes) {}

std::optional<HttpRefusal> HttpBodyReader::Read(std::string& input, std::string& body) {
  std::string_view rest = input;
  while (!is_done()) {
    if (next_ == Part::kData) {
      if (missing_ > max_bytes_ - body.size()) return HttpRefusal::BodyTooLarge(max_bytes_);
      const size_t bytes = std::min(missing_, rest.size());
      body.append(rest.substr(0, bytes));
      rest.remove_prefix(bytes);
      missing_ -= bytes;
      if (missing_ > 0) break;
      next_ = is_chunked_ ? Part::kChunkEnd : Part::kNothing;
      continue;
    }
    const size_t end = rest.find('\n');
    if (std::min(end, rest.size()) > kMaxChunkLineBytes) return MalformedChunk();
    if (end == std::string_view::npos) break;
    if (end == 0 || rest.find('\r') != end - 1) return MalformedChunk();
    if (auto refusal = TakeLine(rest.substr(0, end - 1))) return refusal;
    rest.remove_prefix(end + 1);
  }
  input.erase(0, input.size() - rest.size());
  return std::nullopt;
}

// Extensions and trailers are ignored.
std::optional<HttpRefusal> HttpBodyReader::TakeLine(std::string_view line) {
  if (next_ == Part::kTrailer) {
    if (line.empty()) next_ = Part::kNothing;
    if (!line.empty() && line.find(':') == std::string_view::npos) return MalformedChunk();
    return std::nullopt;
  }
  if (next_ == Part::kChunkEnd) {
    next_ = Part::kChunkSize;
    return line.empty() ? std::nullopt : std::optional(MalformedChunk());
  }
  const std::string_view size = line.substr(0, line.find(';'));
  const auto [end, error] = std::from_chars(size.data(), size.data() + size.size(), missing_, 16);
  if (error == std::errc::result_out_of_range) return HttpRefusal::BodyTooLarge(max_bytes_);
  if (error != std::errc() || end != size.data() + size.size()) return MalformedChunk();
  next_ = missing_ == 0 ? Part::kTrailer : Part::kData;
  return std::nullopt;
}

}  // namespace flotilla::server
