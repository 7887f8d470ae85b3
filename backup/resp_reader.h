// Parses replies in Redis's protocol, RESP2, within a limit on their size.
#ifndef FLOTILLA_BACKUP_RESP_READER_H_
#define FLOTILLA_BACKUP_RESP_READER_H_

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"

namespace flotilla::backup {

struct Reply {
  // kDiscarded: an array that would have taken too much memory.
  enum class Kind : uint8_t { kNull, kString, kError, kNumber, kArray, kDiscarded };
  Kind kind = Kind::kNull;
  std::string text{};
  int64_t number = 0;
  std::vector<Reply> elements{};

  bool is_error() const { return kind == Kind::kError; }
};

class RespReader {
 public:
  // Appends at least one byte to the buffer, or fails.
  using Fill = std::function<absl::Status(std::string& buffer)>;
  // Takes the elements of an array one at a time, so that the array may have any size.
  using Sink = std::function<void(Reply element)>;

  // A longer string is cut to this size, which still exceeds every cluster's limit on values.
  static constexpr size_t kMaxStringBytes = (8 << 20) + 1;

  explicit RespReader(Fill fill, std::string buffer = "")
      : fill_(std::move(fill)), buffer_(std::move(buffer)) {}

  // The reader is unusable after an error.
  absl::StatusOr<Reply> Next(const Sink& sink = nullptr);

 private:
  absl::Status Parse(Reply& reply, int depth, const Sink& sink);
  absl::Status PassOn(size_t count, const Sink& sink);
  absl::Status ReadLine(std::string& line);
  absl::Status ReadString(size_t size, std::string& text);
  // Returns false if the reply is to be discarded.
  bool Spend(size_t count, size_t bytes_each);
  absl::Status Refill();

  Fill fill_;
  std::string buffer_;
  size_t offset_ = 0;
  size_t budget_ = 0;  // the memory that the current reply may still take
  bool is_discarding_ = false;
};

absl::StatusOr<Reply> ParseReply(std::string text);

// PTTL's reply for an absent key.
inline constexpr int64_t kTtlOfAbsentKey = -2;

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_RESP_READER_H_
