#include "server/core/redis/request_parser.h"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <limits>
#include <utility>

#include "base/decimal.h"
#include "base/limit.h"

namespace flotilla::server::redis {

namespace {

constexpr size_t kLineBytesMax = 64 << 10;
constexpr int64_t kBulkBytesMax = 512 << 20;
// The vector of words doubles as it grows.
constexpr size_t kMemoryPerWord = 2 * sizeof(std::string);
FLOTILLA_LIMIT(size_t, kIdleBufferBytes, 8 << 10, 16);
// These two are the limits of Redis.
constexpr int64_t kWordsBeforeLogin = 10;
constexpr int64_t kBulkBytesBeforeLogin = 16 << 10;

bool IsSpace(char c) { return std::isspace(static_cast<unsigned char>(c)) != 0; }

// `text` begins behind the backslash.
char TakeEscape(std::string_view& text) {
  uint8_t byte = 0;
  if (text.size() >= 3 && text[0] == 'x' &&
      std::from_chars(&text[1], &text[1] + 2, byte, 16).ptr == &text[1] + 2) {
    text.remove_prefix(3);
    return static_cast<char>(byte);
  }
  const char letter = text[0];
  text.remove_prefix(1);
  const size_t known = std::string_view("nrtba").find(letter);
  return known == std::string_view::npos ? letter : "\n\r\t\b\a"[known];
}

// Returns false for unbalanced quotes.
bool TakeTypedWord(std::string_view& text, std::string& word) {
  char quote = 0;
  while (!text.empty() && (quote != 0 || !IsSpace(text[0]))) {
    const char c = text[0];
    text.remove_prefix(1);
    if (quote != 0 && c == quote) return text.empty() || IsSpace(text[0]);
    if (quote == 0 && (c == '"' || c == '\'')) {
      quote = c;
    } else {
      const bool escapes =
          c == '\\' && quote != 0 && !text.empty() && (quote == '"' || text[0] == '\'');
      word += escapes ? TakeEscape(text) : c;
    }
  }
  return quote == 0;
}

Parsed Fatal(const std::string& why) {
  return {.error = Error("ERR Protocol error: " + why), .is_fatal = true};
}

}  // namespace

void RequestParser::Add(std::string_view bytes) {
  buffer_.erase(0, std::exchange(position_, 0));
  buffer_ += bytes;
}

void RequestParser::Clear() {
  *this = RequestParser(command_bytes_max_);
  buffer_.shrink_to_fit();
}

std::optional<Parsed> RequestParser::Next(const CommandAllowance& allowance) {
  allowance_ = allowance;
  std::optional<Parsed> parsed = Parse();
  if (buffer_.capacity() > kIdleBufferBytes && buffered() <= buffer_.capacity() / 16) {
    buffer_.erase(0, std::exchange(position_, 0));
    buffer_.shrink_to_fit();
  }
  return parsed;
}

std::optional<Parsed> RequestParser::Parse() {
  while (words_left_ > 0 || (command_.words.empty() && !IsPassedOver())) {
    if (bulk_left_ > 0) {
      if (!ReadBulk()) return std::nullopt;
      continue;
    }
    std::string_view line = std::string_view(buffer_).substr(position_);
    const size_t end = line.find('\n');
    if (end == std::string_view::npos) return AwaitLineEnd(line);
    position_ += end + 1;
    line = line.substr(0, end);
    if (line.ends_with('\r')) line.remove_suffix(1);
    const std::string error = words_left_ > 0 ? ReadBulkHead(line) : ReadHead(line);
    if (!error.empty()) return Fatal(error);
  }
  command_bytes_ = 0;
  return std::exchange(command_, {});
}

std::optional<Parsed> RequestParser::AwaitLineEnd(std::string_view start) const {
  if (start.size() <= std::min(kLineBytesMax, allowance_.memory)) return std::nullopt;
  if (!allowance_.is_logged_in) return Fatal("unauthenticated line length");
  if (start.size() <= kLineBytesMax) return Parsed{.error = kNoMemoryForInput, .is_fatal = true};
  if (words_left_ > 0) return Fatal("too big bulk count string");
  return Fatal(start.starts_with('*') ? "too big mbulk count string" : "too big inline request");
}

std::string RequestParser::ReadHead(std::string_view line) {
  if (!line.starts_with('*')) return ReadInline(line);
  const std::optional<int64_t> count = ParseDecimal(line.substr(1));
  if (!count.has_value() || *count > std::numeric_limits<int32_t>::max())
    return "invalid multibulk length";
  if (!allowance_.is_logged_in && *count > kWordsBeforeLogin)
    return "unauthenticated multibulk length";
  words_left_ = std::max<int64_t>(*count, 0);
  command_.words.reserve(std::min<int64_t>(words_left_, 16));
  return "";
}

std::string RequestParser::ReadInline(std::string_view line) {
  while (!line.empty()) {
    if (IsSpace(line[0])) {
      line.remove_prefix(1);
      continue;
    }
    std::string word;
    if (!TakeTypedWord(line, word)) return "unbalanced quotes in request";
    CountWord(word.size());
    if (!IsPassedOver()) command_.words.push_back(std::move(word));
  }
  return "";
}

std::string RequestParser::ReadBulkHead(std::string_view line) {
  if (!line.starts_with('$'))
    return std::string("expected '$', got '") + (line.empty() ? ' ' : line[0]) + '\'';
  const int64_t size = ParseDecimal(line.substr(1)).value_or(-1);
  if (size < 0 || size > kBulkBytesMax) return "invalid bulk length";
  if (!allowance_.is_logged_in && size > kBulkBytesBeforeLogin)
    return "unauthenticated bulk length";
  bulk_left_ = size + 2;
  const bool was_too_large = command_bytes_ > command_bytes_max_;
  command_bytes_ += size + kv::redis::kBytesPerWord;
  if (command_bytes_ > command_bytes_max_ && !was_too_large) {
    PassOver(Error("ERR the command exceeds " + std::to_string(command_bytes_max_) +
                   " bytes (max-command-size)"));
  }
  CountWord(size);
  if (!IsPassedOver()) command_.words.emplace_back().reserve(size);
  return "";
}

bool RequestParser::ReadBulk() {
  const size_t taken = std::min(bulk_left_, buffered());
  if (!IsPassedOver() && bulk_left_ > 2)
    command_.words.back().append(buffer_, position_, std::min(taken, bulk_left_ - 2));
  position_ += taken;
  bulk_left_ -= taken;
  if (bulk_left_ == 0) --words_left_;
  return bulk_left_ == 0;
}

void RequestParser::CountWord(size_t size) {
  if (IsPassedOver()) return;
  command_.memory += size + kMemoryPerWord;
  if (command_.memory <= allowance_.memory) return;
  PassOver(allowance_.is_logged_in ? kNoMemoryForInput : "-NOAUTH Authentication required.\r\n");
}

void RequestParser::PassOver(Reply why) {
  constexpr size_t kNameBytesMax = 32;
  Words name;
  if (!command_.words.empty()) name.push_back(command_.words[0].substr(0, kNameBytesMax));
  command_ = {.words = std::move(name), .error = std::move(why)};
}

}  // namespace flotilla::server::redis
