// Cuts the bytes of a connection into commands: arrays of bulk strings, or lines as typed.
#ifndef FLOTILLA_SERVER_REDIS_REQUEST_PARSER_H_
#define FLOTILLA_SERVER_REDIS_REQUEST_PARSER_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/redis/vocabulary.h"

namespace flotilla::server::redis {

struct Parsed {
  Words words;
  // If this is set, it answers in place of a command.
  Reply error;
  bool is_fatal = false;  // the bytes behind the error have no known meaning
};

class RequestParser {
 public:
  // A larger command is passed over, without being kept.
  explicit RequestParser(size_t command_bytes_max) : command_bytes_max_(command_bytes_max) {}

  void Add(std::string_view bytes);
  // Returns nullopt if it needs more bytes.
  std::optional<Parsed> Next();
  size_t buffered() const { return buffer_.size() - position_; }

 private:
  // Each returns the text of a protocol error, or an empty one.
  std::string ReadHead(std::string_view line);
  std::string ReadBulkHead(std::string_view line);
  // Returns whether the word is complete.
  bool ReadBulk();
  std::optional<Parsed> AwaitLineEnd(std::string_view start);
  bool IsTooLarge() const { return command_bytes_ > command_bytes_max_; }

  const size_t command_bytes_max_;
  std::string buffer_;
  size_t position_ = 0;
  Words words_;
  int64_t words_left_ = 0;
  size_t bulk_left_ = 0;  // with its line end
  size_t command_bytes_ = 0;
};

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_REDIS_REQUEST_PARSER_H_
