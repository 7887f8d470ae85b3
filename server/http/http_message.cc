#include "server/http/http_message.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/status_macros.h"

namespace flotilla::server {

namespace {

// Limits the request line and all headers together. The longest prefix takes 12 KiB when it is
// escaped, and a page token 6 KiB.
constexpr size_t kMaxHeadBytes = 32 << 10;
constexpr size_t kMaxBodyBytes = 8 << 20;

const char* ReasonOf(int status) {
  constexpr std::pair<int, const char*> kReasons[] = {{200, "OK"},
                                                      {304, "Not Modified"},
                                                      {400, "Bad Request"},
                                                      {401, "Unauthorized"},
                                                      {403, "Forbidden"},
                                                      {404, "Not Found"},
                                                      {405, "Method Not Allowed"},
                                                      {409, "Conflict"},
                                                      {411, "Length Required"},
                                                      {412, "Precondition Failed"},
                                                      {413, "Content Too Large"},
                                                      {421, "Misdirected Request"},
                                                      {429, "Too Many Requests"},
                                                      {431, "Request Header Fields Too Large"},
                                                      {500, "Internal Server Error"},
                                                      {503, "Service Unavailable"},
                                                      {504, "Gateway Timeout"},
                                                      {507, "Insufficient Storage"}};
  for (const auto& [code, reason] : kReasons) {
    if (code == status) return reason;
  }
  return "Unknown";
}

// Sets the status to 400 if an escape is malformed.
std::string Unescape(std::string_view text, int& status) {
  std::string plain;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      plain += text[i];
    } else if (i + 2 < text.size() && absl::ascii_isxdigit(text[i + 1]) &&
               absl::ascii_isxdigit(text[i + 2])) {
      plain += absl::HexStringToBytes(AbslView(text.substr(i + 1, 2)));
      i += 2;
    } else {
      status = 400;
    }
  }
  return plain;
}

void ParseQuery(std::string query, HttpRequest& request) {
  std::ranges::replace(query, '+', ' ');
  for (const absl::string_view part : absl::StrSplit(query, '&', absl::SkipEmpty())) {
    const std::pair<std::string, std::string> pair = absl::StrSplit(part, absl::MaxSplits('=', 1));
    request.query.values[pair.first] = Unescape(pair.second, request.status);
  }
  request.query.verbose = request.query.values.contains("verbose");
}

HttpRequest ParseRequestLine(const std::string& line) {
  const std::vector<std::string> words = absl::StrSplit(line, absl::MaxSplits(' ', 2));
  if (words.size() < 3 || !words[2].starts_with("HTTP/1.")) return {.status = 400};
  HttpRequest request{.method = words[0], .head_only = words[0] == "HEAD"};
  const std::pair<std::string, std::string> target =
      absl::StrSplit(words[1], absl::MaxSplits('?', 1));
  request.path = Unescape(target.first, request.status);
  ParseQuery(target.second, request);
  return request;
}

HttpRequest ParseHead(std::string_view head) {
  const std::vector<std::string> lines = absl::StrSplit(AbslView(head), "\r\n");
  HttpRequest request = ParseRequestLine(lines[0]);
  request.head_bytes = head.size() + 4;
  for (size_t i = 1; i < lines.size(); ++i) {
    const std::pair<std::string, std::string> field =
        absl::StrSplit(lines[i], absl::MaxSplits(':', 1));
    std::string& value = request.headers[absl::AsciiStrToLower(field.first)];
    absl::StrAppend(&value, value.empty() ? "" : ",", absl::StripAsciiWhitespace(field.second));
  }
  const std::string_view length = request.Header("content-length");
  if (!length.empty() && !absl::SimpleAtoi(AbslView(length), &request.body_bytes))
    request.status = 400;
  if (request.body_bytes > kMaxBodyBytes) request.status = 413;
  if (request.headers.contains("transfer-encoding")) request.status = 411;
  return request;
}

}  // namespace

std::string_view HttpRequest::Header(const std::string& name) const {
  const auto found = headers.find(name);
  return found == headers.end() ? std::string_view() : found->second;
}

std::optional<HttpRequest> ParseHttpRequest(std::string_view received) {
  const size_t end = received.find("\r\n\r\n");
  if (end <= kMaxHeadBytes) return ParseHead(received.substr(0, end));
  if (received.size() <= kMaxHeadBytes) return std::nullopt;
  return HttpRequest{.status = 431};
}

std::string FormatHttpReply(const HttpReply& reply, bool head_only) {
  std::string text = absl::StrCat("HTTP/1.1 ", reply.status, " ", ReasonOf(reply.status),
                                  "\r\nContent-Type: ", reply.content_type);
  // The length in a 304 would be taken for that of the body which it stands for.
  if (reply.status != 304) absl::StrAppend(&text, "\r\nContent-Length: ", reply.body.size());
  for (const auto& [name, value] : reply.headers) absl::StrAppend(&text, "\r\n", name, ": ", value);
  absl::StrAppend(&text, "\r\nConnection: close\r\n\r\n", head_only ? "" : reply.body);
  return text;
}

}  // namespace flotilla::server
