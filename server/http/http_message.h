// As much of HTTP/1.1 as probes, scrapers, browsers and curl need: one request per connection, with
// a body of known length.
#ifndef FLOTILLA_SERVER_HTTP_HTTP_MESSAGE_H_
#define FLOTILLA_SERVER_HTTP_HTTP_MESSAGE_H_

#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace flotilla::server {

struct HttpQuery {
  bool verbose = false;
  std::map<std::string, std::string> values;  // decoded
};
struct HttpReply {
  int status = 200;
  std::string body;
  std::string content_type = "text/plain; charset=utf-8";
  std::map<std::string, std::string> headers;
};

struct HttpRequest {
  // Takes a name in lower case. An absent header reads as empty.
  std::string_view Header(const std::string& name) const;
  bool only_reads() const { return method == "GET" || head_only; }

  std::string method;
  std::string path;  // decoded
  HttpQuery query;
  std::map<std::string, std::string> headers;
  bool head_only = false;
  size_t head_bytes = 0;
  size_t body_bytes = 0;
  std::string body;
  // 200, or what to answer instead of a page: 400, 411, 413, 431.
  int status = 200;
};

// Parses all but the body, which follows the head. Returns nullopt while the head is incomplete.
std::optional<HttpRequest> ParseHttpRequest(std::string_view received);

// Says that the connection closes after it.
std::string FormatHttpReply(const HttpReply& reply, bool head_only);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_HTTP_HTTP_MESSAGE_H_
