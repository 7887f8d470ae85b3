#include "kv/redis/reply.h"

#include <algorithm>
#include <charconv>

namespace flotilla::kv::redis {

namespace {

Reply Line(char type, std::string_view text, size_t more_bytes = 0) {
  Reply line;
  line.reserve(text.size() + 3 + more_bytes);
  line.append(1, type).append(text).append("\r\n");
  return line;
}

}  // namespace

Reply Error(std::string_view text) {
  Reply line = Line('-', text);
  // The text may quote the client's words.
  std::replace_if(
      line.begin(), line.end() - 2, [](char c) { return c == '\r' || c == '\n'; }, ' ');
  return line;
}

Reply WrongArity(std::string_view command) {
  return Error(
      std::string("ERR wrong number of arguments for '").append(command).append("' command"));
}

Reply Integer(int64_t number) { return Line(':', std::to_string(number)); }
Reply Count(uint64_t count) { return Line(':', std::to_string(count)); }

Reply Bulk(std::string_view bytes) {
  Reply reply = Line('$', std::to_string(bytes.size()), bytes.size() + 2);
  reply.append(bytes).append("\r\n");
  return reply;
}

Reply Null(bool resp3) { return resp3 ? "_\r\n" : "$-1\r\n"; }
Reply NullArray(bool resp3) { return resp3 ? "_\r\n" : "*-1\r\n"; }

std::string FormatDouble(double number) {
  char text[32];
  return {text, std::to_chars(text, std::end(text), number, std::chars_format::general, 17).ptr};
}

Reply Double(double number, bool resp3) {
  return resp3 ? Line(',', FormatDouble(number)) : Bulk(FormatDouble(number));
}

Reply SetHead(size_t items, bool resp3) { return Line(resp3 ? '~' : '*', std::to_string(items)); }
Reply PushHead(size_t items, bool resp3) { return Line(resp3 ? '>' : '*', std::to_string(items)); }
Reply ArrayHead(size_t items) { return Line('*', std::to_string(items)); }
Reply MapHead(size_t pairs, bool resp3) {
  return resp3 ? Line('%', std::to_string(pairs)) : ArrayHead(2 * pairs);
}

Reply ScanReply(uint64_t cursor, size_t count, std::string_view items) {
  return (ArrayHead(2) + Bulk(std::to_string(cursor)) + ArrayHead(count)).append(items);
}

}  // namespace flotilla::kv::redis
