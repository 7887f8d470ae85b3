// Cuts the bytes of a connection into commands: arrays of bulk strings, or lines as typed.
#ifndef FLOTILLA_SERVER_CORE_REDIS_REQUEST_PARSER_H_
#define FLOTILLA_SERVER_CORE_REDIS_REQUEST_PARSER_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/core/redis/vocabulary.h"

namespace flotilla::server::redis {

inline constexpr const char* kNoMemoryForInput =
    "-TRYAGAIN too many bytes of requests wait on this node (request.max-input-size)\r\n";

struct Parsed {
  Words words;  // of a command that was passed over, only the name
  // If this is set, it answers in place of a command.
  Reply error;
  bool is_fatal = false;  // the bytes behind the error have no known meaning
  size_t memory = 0;      // that the words take
};

// What the next command may be.
struct CommandAllowance {
  // Without a login, Redis takes a long command or word for a protocol error.
  bool is_logged_in = true;
  size_t memory = SIZE_MAX;
};

// A command that exceeds a limit is passed over, without being kept.
class RequestParser {
 public:
  explicit RequestParser(size_t command_bytes_max) : command_bytes_max_(command_bytes_max) {}

  void Add(std::string_view bytes);
  void set_command_bytes_max(size_t bytes) { command_bytes_max_ = bytes; }
  // Returns nullopt if it needs more bytes.
  std::optional<Parsed> Next(const CommandAllowance& allowance = {});
  // Forgets all that was added.
  void Clear();

  size_t buffered() const { return buffer_.size() - position_; }
  // What the unfinished command takes, with the announced rest of its current word.
  size_t command_memory() const { return command_.memory; }
  size_t memory() const { return buffer_.capacity() + command_.memory; }

 private:
  std::optional<Parsed> Parse();
  // Each returns the text of a protocol error, or an empty one.
  std::string ReadHead(std::string_view line);
  std::string ReadInline(std::string_view line);
  std::string ReadBulkHead(std::string_view line);
  // Returns whether the word is complete.
  bool ReadBulk();
  std::optional<Parsed> AwaitLineEnd(std::string_view start) const;
  // Counts a word, and passes the command over if that is too much.
  void CountWord(size_t size);
  void PassOver(Reply why);
  bool IsPassedOver() const { return !command_.error.empty(); }

  size_t command_bytes_max_;
  CommandAllowance allowance_;
  std::string buffer_;
  size_t position_ = 0;
  Parsed command_;
  int64_t words_left_ = 0;
  size_t bulk_left_ = 0;  // with its line end
  size_t command_bytes_ = 0;
};

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_REQUEST_PARSER_H_
