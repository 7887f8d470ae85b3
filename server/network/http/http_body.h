// Takes the body of a request, chunked or of known length, out of the bytes of its connection.
#ifndef FLOTILLA_SERVER_NETWORK_HTTP_HTTP_BODY_H_
#define FLOTILLA_SERVER_NETWORK_HTTP_HTTP_BODY_H_

#include <optional>
#include <string>
#include <string_view>

#include "server/core/http/http_message.h"

namespace flotilla::server {

class HttpBodyReader {
 public:
  HttpBodyReader(const HttpRequest& head, size_t max_bytes);

  // Moves what belongs to the body from the front of `input` to the end of `body`. It leaves an
  // incomplete line, and all that follows the body. A refusal is final.
  std::optional<HttpRefusal> Read(std::string& input, std::string& body);
  bool is_done() const { return next_ == Part::kNothing; }

 private:
  enum class Part { kChunkSize, kData, kChunkEnd, kTrailer, kNothing };

  std::optional<HttpRefusal> TakeLine(std::string_view line);

  bool is_chunked_;
  size_t max_bytes_;
  Part next_;
  size_t missing_;  // of the data of this chunk, or of the whole body
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_HTTP_HTTP_BODY_H_
