// As much of HTTP/1.1 as probes, scrapers, browsers and curl need. The parser refuses whatever a
// proxy in front of the node might divide into requests differently.
#ifndef FLOTILLA_SERVER_CORE_HTTP_HTTP_MESSAGE_H_
#define FLOTILLA_SERVER_CORE_HTTP_HTTP_MESSAGE_H_

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace flotilla::server {

struct HttpQuery {
  bool verbose = false;
  // The caller lacks a required client certificate, and may learn the verdict of a probe only.
  bool verdict_only = false;
  std::map<std::string, std::string> values;  // decoded
};

struct HttpReply {
  // Asks for the body of the request, which may have up to `limit` bytes.
  static HttpReply Continue(size_t limit) { return {.status = 100, .max_body_bytes = limit}; }

  int status = 200;
  std::string body;
  std::string content_type = "text/plain; charset=utf-8";
  std::map<std::string, std::string> headers;
  size_t max_body_bytes = 0;
  std::shared_ptr<void> held_until_sent;
  // If set, the body goes on. The endpoint calls this once it has sent the reply, and takes the
  // responder's next reply as the next part of the body. The last part lacks the function. The
  // endpoint drops it when the caller has gone.
  std::function<void()> ask_for_more;
  std::string user;  // whose share of the streams such a body takes
};

// Why the server gives up on a request and its connection.
struct HttpRefusal {
  static HttpRefusal BodyTooLarge(size_t limit);

  int status = 400;
  std::string message;
  std::string reason = "INVALID_REQUEST";
};

struct HttpRequest {
  // Takes a name in lower case. An absent header reads as empty.
  std::string_view Header(const std::string& name) const;
  // Whether a header that is a comma-separated list has this item, in any case.
  bool HeaderHas(const std::string& name, std::string_view item) const;
  bool only_reads() const { return method == "GET" || head_only; }
  bool AllowsKeepAlive() const;

  std::string method;
  std::string path;  // decoded
  HttpQuery query;
  std::map<std::string, std::string> headers;
  bool head_only = false;
  bool is_http_1_0 = false;
  bool is_chunked = false;
  size_t head_bytes = 0;
  size_t body_bytes = 0;  // by Content-Length
  // The request has a body that is not in `body` yet.
  bool has_unread_body = false;
  std::string body;
  std::optional<HttpRefusal> refusal;  // set if the head is unacceptable
};

struct CallerCredentials;

// Runs on the endpoint's thread; must not wait for long.
using HttpPage = std::function<HttpReply(const HttpQuery&)>;

// Answers a request from any thread: once, and once more after each HttpReply::ask_for_more. The
// function that it gets runs on the endpoint's thread.
using HttpResponder = std::function<void(std::function<HttpReply()> make_reply)>;
// Runs on the endpoint's thread, for every path that is not a probe's. If the request has an unread
// body, the answer HttpReply::Continue brings the request again with its body. Any other answer
// leaves the body unread.
using HttpHandler = std::function<void(HttpRequest, CallerCredentials, HttpResponder)>;

// Parses all but the body, which follows the head. Returns nullopt while the head is incomplete.
std::optional<HttpRequest> ParseHttpRequest(std::string_view received);

// `keep_alive` is how long the connection then waits for a request. Zero says that it closes.
std::string FormatHttpReply(const HttpReply& reply, bool head_only,
                            std::chrono::seconds keep_alive);

// The head and the parts of a body that goes on. Without chunks, which HTTP/1.0 lacks, the end of
// the connection ends the body.
std::string FormatHttpStreamHead(const HttpReply& reply, bool is_chunked);
std::string FormatHttpStreamPart(const HttpReply& part, bool is_chunked);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_HTTP_HTTP_MESSAGE_H_
