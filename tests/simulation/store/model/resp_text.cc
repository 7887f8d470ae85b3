#include "tests/simulation/store/model/resp_text.h"

#include "absl/strings/numbers.h"

namespace flotilla::simulation::store {

namespace {

int64_t NumberInHead(std::string_view reply) {
  return StrictInteger(reply.substr(1, reply.find('\r') - 1)).value_or(-1);
}

int64_t ItemsInHead(std::string_view reply) {
  if (reply.starts_with('%')) return 2 * NumberInHead(reply);
  return reply.starts_with('*') || reply.starts_with('~') || reply.starts_with('>')
             ? NumberInHead(reply)
             : 0;
}

}  // namespace

std::string RespLine(char type, int64_t number) { return type + std::to_string(number) + "\r\n"; }

std::string RespBulk(std::string_view text) {
  return RespLine('$', std::ssize(text)).append(text).append("\r\n");
}

size_t RespSize(std::string_view bytes) {
  const size_t line_end = bytes.find('\n');
  if (line_end == std::string_view::npos) return 0;
  size_t size = line_end + 1;
  if (const int64_t length = bytes[0] == '$' || bytes[0] == '=' ? NumberInHead(bytes) : -1;
      length >= 0)
    size += static_cast<size_t>(length) + 2;
  for (int64_t left = ItemsInHead(bytes); left > 0; --left) {
    const size_t item = RespSize(bytes.substr(size));
    if (item == 0) return 0;
    size += item;
  }
  return size <= bytes.size() ? size : 0;
}

std::vector<std::string> RespItems(std::string_view reply) {
  std::vector<std::string> items;
  std::string_view rest = reply.substr(reply.find('\n') + 1);
  for (int64_t left = ItemsInHead(reply); left > 0; --left) {
    items.emplace_back(rest.substr(0, RespSize(rest)));
    rest.remove_prefix(items.back().size());
  }
  return items;
}

std::string RespText(std::string_view reply) {
  const int64_t length = reply.starts_with('$') ? NumberInHead(reply) : -1;
  if (length < 0) return "";
  return std::string(reply.substr(reply.find('\n') + 1, static_cast<size_t>(length)));
}

std::optional<int64_t> RespInteger(std::string_view reply) {
  if (!reply.starts_with(':')) return std::nullopt;
  return NumberInHead(reply);
}

std::vector<std::string> RespTexts(std::string_view reply, size_t step) {
  if (reply.starts_with('$')) return {RespText(reply)};
  const std::vector<std::string> items = RespItems(reply);
  std::vector<std::string> texts;
  for (size_t i = 0; i < items.size(); i += step)
    texts.push_back(RespText(items[i].starts_with("*2") ? RespItems(items[i])[0] : items[i]));
  return texts;
}

bool RespMatches(std::string_view expected, std::string_view reply) {
  return expected.starts_with('-') ? reply.starts_with(expected) : reply == expected;
}

std::optional<int64_t> StrictInteger(std::string_view text) {
  int64_t number = 0;
  if (!absl::SimpleAtoi(std::string(text), &number) || std::to_string(number) != text)
    return std::nullopt;
  return number;
}

}  // namespace flotilla::simulation::store
