#include "server/core/http/http_message.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/status_macros.h"

namespace flotilla::server {

namespace {

// Limits the request line and all headers together. The longest prefix takes 12 KiB when it is
// escaped, and a page token 6 KiB.
constexpr size_t kMaxHeadBytes = 32 << 10;
// Each header or parameter takes far more memory than its text.
constexpr size_t kMaxHeadFields = 128;
// No setting allows a larger value.
constexpr size_t kMaxBodyBytes = 8 << 20;

const char* ReasonOf(int status) {
  constexpr std::pair<int, const char*> kReasons[] = {{200, "OK"},
                                                      {304, "Not Modified"},
                                                      {400, "Bad Request"},
                                                      {401, "Unauthorized"},
                                                      {403, "Forbidden"},
                                                      {404, "Not Found"},
                                                      {405, "Method Not Allowed"},
                                                      {408, "Request Timeout"},
                                                      {409, "Conflict"},
                                                      {410, "Gone"},
                                                      {411, "Length Required"},
                                                      {412, "Precondition Failed"},
                                                      {413, "Content Too Large"},
                                                      {421, "Misdirected Request"},
                                                      {429, "Too Many Requests"},
                                                      {431, "Request Header Fields Too Large"},
                                                      {500, "Internal Server Error"},
                                                      {501, "Not Implemented"},
                                                      {503, "Service Unavailable"},
                                                      {504, "Gateway Timeout"},
                                                      {507, "Insufficient Storage"}};
  for (const auto& [code, reason] : kReasons) {
    if (code == status) return reason;
  }
  return "Unknown";
}

// The first refusal counts.
void RefuseHead(HttpRequest& request, HttpRefusal why) {
  if (!request.refusal.has_value()) request.refusal = std::move(why);
}

bool IsHttpToken(std::string_view text) {
  constexpr std::string_view kSigns = "!#$%&'*+-.^_`|~";
  return !text.empty() && std::ranges::all_of(text, [kSigns](char c) {
    return absl::ascii_isalnum(c) || kSigns.find(c) != std::string_view::npos;
  });
}

// Returns whether the line has a byte that another parser might take for its end, or for a space.
bool HasControlByte(std::string_view line) {
  return std::ranges::any_of(line, [](char c) { return absl::ascii_iscntrl(c) && c != '\t'; });
}

std::string Unescape(std::string_view text, HttpRequest& request) {
  std::string plain;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      plain += text[i];
    } else if (i + 2 < text.size() && absl::ascii_isxdigit(text[i + 1]) &&
               absl::ascii_isxdigit(text[i + 2])) {
      plain += absl::HexStringToBytes(AbslView(text.substr(i + 1, 2)));
      i += 2;
    } else {
      RefuseHead(request, {400, "the request is malformed; a literal % is written %25"});
      break;
    }
  }
  return plain;
}

void ParseQuery(std::string query, HttpRequest& request) {
  std::ranges::replace(query, '+', ' ');
  for (const absl::string_view part : absl::StrSplit(query, '&', absl::SkipEmpty())) {
    if (request.query.values.size() == kMaxHeadFields)
      return RefuseHead(request, {400, "the request has too many parameters"});
    const std::pair<std::string, std::string> pair = absl::StrSplit(part, absl::MaxSplits('=', 1));
    request.query.values[pair.first] = Unescape(pair.second, request);
  }
  request.query.verbose = request.query.values.contains("verbose");
}

HttpRequest ParseRequestLine(const std::string& line) {
  const std::vector<std::string> words = absl::StrSplit(line, absl::MaxSplits(' ', 2));
  if (words.size() < 3 || !IsHttpToken(words[0]) || HasControlByte(line) ||
      (words[2] != "HTTP/1.1" && words[2] != "HTTP/1.0")) {
    return {.refusal = HttpRefusal{400, "the first line must read METHOD /PATH HTTP/1.1"}};
  }
  HttpRequest request{
      .method = words[0], .head_only = words[0] == "HEAD", .is_http_1_0 = words[2] == "HTTP/1.0"};
  const std::pair<std::string, std::string> target =
      absl::StrSplit(words[1], absl::MaxSplits('?', 1));
  request.path = Unescape(target.first, request);
  ParseQuery(target.second, request);
  return request;
}

void ParseHeaderLine(std::string_view line, HttpRequest& request) {
  const size_t colon = line.find(':');
  if (colon == std::string_view::npos || !IsHttpToken(line.substr(0, colon)) ||
      HasControlByte(line)) {
    return RefuseHead(request, {400, "a header must read NAME: VALUE, on one line"});
  }
  const auto [field, is_new] =
      request.headers.try_emplace(absl::AsciiStrToLower(AbslView(line.substr(0, colon))));
  if (!is_new && field->first == "host") RefuseHead(request, {400, "the request names two hosts"});
  absl::StrAppend(&field->second, is_new ? "" : ",",
                  absl::StripAsciiWhitespace(AbslView(line.substr(colon + 1))));
}

void ParseBodyLength(HttpRequest& request) {
  const bool has_length = request.headers.contains("content-length");
  if (request.headers.contains("transfer-encoding")) {
    if (has_length || request.is_http_1_0)
      return RefuseHead(request, {400, "Transfer-Encoding needs HTTP/1.1 and no Content-Length"});
    if (!absl::EqualsIgnoreCase(AbslView(request.Header("transfer-encoding")), "chunked"))
      return RefuseHead(request, {501, "the only Transfer-Encoding here is chunked"});
    request.is_chunked = true;
  } else if (has_length) {
    const std::string_view length = request.Header("content-length");
    if (length.empty() || length.find_first_not_of("0123456789") != std::string_view::npos)
      return RefuseHead(request, {400, "Content-Length must be one decimal number"});
    if (!absl::SimpleAtoi(AbslView(length), &request.body_bytes) ||
        request.body_bytes > kMaxBodyBytes) {
      return RefuseHead(request, {413, "the body is larger than any value may be"});
    }
  }
  request.has_unread_body = request.is_chunked || request.body_bytes > 0;
}

HttpRequest ParseHead(std::string_view head) {
  const std::vector<absl::string_view> lines = absl::StrSplit(AbslView(head), "\r\n");
  HttpRequest request = ParseRequestLine(std::string(lines[0]));
  request.head_bytes = head.size() + 4;
  if (lines.size() > 1 + kMaxHeadFields)
    RefuseHead(request, {431, "the request has too many headers"});
  for (size_t i = 1; i < lines.size() && !request.refusal.has_value(); ++i)
    ParseHeaderLine(StdView(lines[i]), request);
  ParseBodyLength(request);
  return request;
}

// Leaves the last line open.
std::string BeginHead(const HttpReply& reply) {
  return absl::StrCat("HTTP/1.1 ", reply.status, " ", ReasonOf(reply.status),
                      "\r\nContent-Type: ", reply.content_type);
}

void AppendHeaders(const HttpReply& reply, std::string& text) {
  for (const auto& [name, value] : reply.headers) absl::StrAppend(&text, "\r\n", name, ": ", value);
}

}  // namespace

HttpRefusal HttpRefusal::BodyTooLarge(size_t limit) {
  return {413, absl::StrCat("the body is larger than the ", limit, " bytes that a value may have")};
}

std::string_view HttpRequest::Header(const std::string& name) const {
  const auto found = headers.find(name);
  return found == headers.end() ? std::string_view() : found->second;
}

bool HttpRequest::HeaderHas(const std::string& name, std::string_view item) const {
  const std::vector<absl::string_view> items = absl::StrSplit(AbslView(Header(name)), ',');
  return std::ranges::any_of(items, [item](absl::string_view one) {
    return absl::EqualsIgnoreCase(absl::StripAsciiWhitespace(one), AbslView(item));
  });
}

bool HttpRequest::AllowsKeepAlive() const {
  return !HeaderHas("connection", "close") &&
         (!is_http_1_0 || HeaderHas("connection", "keep-alive"));
}

std::optional<HttpRequest> ParseHttpRequest(std::string_view received) {
  const size_t end = received.find("\r\n\r\n");
  if (end <= kMaxHeadBytes) return ParseHead(received.substr(0, end));
  if (received.size() >= kMaxHeadBytes + 4)
    return HttpRequest{.refusal = HttpRefusal{431, "the head of the request exceeds 32 KiB"}};
  if (received.find("\n\n") != std::string_view::npos)
    return HttpRequest{.refusal = HttpRefusal{400, "the lines of a request must end with CR LF"}};
  return std::nullopt;
}

std::string FormatHttpReply(const HttpReply& reply, bool head_only,
                            std::chrono::seconds keep_alive) {
  std::string text = BeginHead(reply);
  // The length in a 304 would be taken for that of the body which it stands for.
  if (reply.status != 304) absl::StrAppend(&text, "\r\nContent-Length: ", reply.body.size());
  AppendHeaders(reply, text);
  if (keep_alive.count() > 0) {
    absl::StrAppend(&text,
                    "\r\nConnection: keep-alive\r\nKeep-Alive: timeout=", keep_alive.count());
  } else {
    text += "\r\nConnection: close";
  }
  absl::StrAppend(&text, "\r\n\r\n", head_only ? absl::string_view() : AbslView(reply.body));
  return text;
}

std::string FormatHttpStreamHead(const HttpReply& reply, bool is_chunked) {
  std::string text = BeginHead(reply);
  if (is_chunked) text += "\r\nTransfer-Encoding: chunked";
  AppendHeaders(reply, text);
  text += "\r\nConnection: close\r\n\r\n";
  return text;
}

std::string FormatHttpStreamPart(const HttpReply& part, bool is_chunked) {
  if (!is_chunked) return part.body;
  std::string text;
  // An empty chunk ends the body.
  if (!part.body.empty())
    text = absl::StrCat(absl::Hex(part.body.size()), "\r\n", part.body, "\r\n");
  if (part.ask_for_more == nullptr) text += "0\r\n\r\n";
  return text;
}

}  // namespace flotilla::server
