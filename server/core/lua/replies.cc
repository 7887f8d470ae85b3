#include "server/core/lua/replies.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <iterator>

#include "kv/redis/reply.h"
#include "server/core/lua/budget.h"
#include "server/core/lua/libraries.h"

namespace flotilla::server::lua {

namespace {

constexpr int kReplyDepthMax = 500;

// Replaces the value on top of the stack with {name = value}.
void TagValue(lua_State* vm, const char* name) {
  lua_createtable(vm, 0, 1);
  lua_insert(vm, -2);
  lua_setfield(vm, -2, name);
}

template <typename Number>
Number NumberIn(std::string_view line) {
  Number number = 0;
  std::from_chars(line.data(), line.data() + line.size(), number);
  return number;
}

class ReplyReader {
 public:
  ReplyReader(lua_State* vm, std::string_view reply) : vm_(vm), rest_(reply) {}

  void PushValue() {
    luaL_checkstack(vm_, 4, "the reply is nested too deeply");
    const std::string_view head = TakeLine(rest_.find('\r', 1));
    const std::string_view line = head.substr(1);
    if (head == "$-1" || head == "*-1") return lua_pushboolean(vm_, false);
    switch (head[0]) {
      case '+':
        return PushTagged(vm_, "ok", line);
      case '-':
        return PushTagged(vm_, "err", line);
      case '(':
        return PushTagged(vm_, "big_number", line);
      case ':':
        return lua_pushinteger(vm_, NumberIn<int64_t>(line));
      case '#':
        return lua_pushboolean(vm_, line == "t");
      case '$':
        return PushString(vm_, TakeLine(NumberIn<size_t>(line)));
      case '=':
        return PushVerbatim(TakeLine(NumberIn<size_t>(line)));
      case '*':
        return PushArray(NumberIn<int>(line));
      case '%':
      case '~':
        return PushMapOrSet(NumberIn<int>(line), head[0] == '%');
      case ',':
        lua_pushnumber(vm_, NumberIn<double>(line));
        return TagValue(vm_, "double");
      default:
        return lua_pushnil(vm_);
    }
  }

 private:
  std::string_view TakeLine(size_t size) {
    if (rest_.size() < 2 || size > rest_.size() - 2) luaL_error(vm_, "the reply is incomplete");
    Charge(vm_, 10, size);
    const std::string_view line = rest_.substr(0, size);
    rest_.remove_prefix(size + 2);
    return line;
  }

  void PushVerbatim(std::string_view text) {
    PushTagged(vm_, "format", text.substr(0, 3));
    PushString(vm_, text.substr(std::min<size_t>(4, text.size())));
    lua_setfield(vm_, -2, "string");
    TagValue(vm_, "verbatim_string");
  }

  void PushArray(int count) {
    lua_newtable(vm_);
    for (int i = 1; i <= count; ++i) {
      PushValue();
      lua_rawseti(vm_, -2, i);
    }
  }

  void PushMapOrSet(int count, bool is_map) {
    lua_newtable(vm_);
    for (int i = 0; i < count; ++i) {
      PushValue();
      if (is_map) {
        PushValue();
      } else {
        lua_pushboolean(vm_, true);
      }
      lua_rawset(vm_, -3);
    }
    TagValue(vm_, is_map ? "map" : "set");
  }

  lua_State* vm_;
  std::string_view rest_;
};

class ReplyWriter {
 public:
  ReplyWriter(lua_State* vm, ReplyProtocols protocols, std::string& out)
      : vm_(vm), resp3_(protocols.client_resp3), has_booleans_(protocols.script_resp3), out_(out) {}

  void Write(int index) {
    const int type = lua_type(vm_, index);
    if (type == LUA_TSTRING) {
      WriteBulk(StringAt(vm_, index));
    } else if (type == LUA_TNUMBER) {
      out_ += kv::redis::Integer(TruncateNumber(lua_tonumber(vm_, index)));
    } else if (type == LUA_TBOOLEAN) {
      out_ += Boolean(lua_toboolean(vm_, index) != 0);
    } else if (type != LUA_TTABLE) {
      out_ += kv::redis::Null(resp3_);
    } else if (depth_ == kReplyDepthMax || lua_checkstack(vm_, 8) == 0) {
      out_ += "-ERR reached lua stack limit\r\n";
    } else {
      const int top = lua_gettop(vm_);
      ++depth_;
      WriteTable(index);
      --depth_;
      lua_settop(vm_, top);
    }
    RequireRoom(0);
  }

 private:
  void RequireRoom(size_t bytes) {
    if (out_.size() + bytes > kv::redis::kReplyBytesMax)
      Budget::Current().Abort(kv::redis::kReplyTooLarge);
    Charge(vm_, 10, bytes);
  }

  std::string Boolean(bool value) const {
    if (has_booleans_ && resp3_) return value ? "#t\r\n" : "#f\r\n";
    return has_booleans_ || value ? kv::redis::Count(value ? 1 : 0) : kv::redis::Null(resp3_);
  }

  void WriteHead(char type, size_t count) {
    out_.append(1, type).append(std::to_string(count)).append("\r\n");
  }

  void WriteText(std::string_view text) {
    RequireRoom(text.size());
    out_.append(text).append("\r\n");
  }

  void WriteBulk(std::string_view text) {
    WriteHead('$', text.size());
    WriteText(text);
  }

  // Line breaks become spaces, or a script could forge further replies.
  void WriteLine(char type, std::string_view text) {
    if (type == '$') {
      WriteHead(type, text.size());
    } else {
      out_ += type;
    }
    WriteText(text);
    const auto end = out_.end() - 2;
    std::replace_if(
        end - std::ssize(text), end, [](char c) { return c == '\r' || c == '\n'; }, ' ');
  }

  void WriteTable(int table) {
    Charge(vm_, 40);
    if (PushField(vm_, table, "err", LUA_TSTRING)) return WriteLine('-', lua_tostring(vm_, -1));
    if (PushField(vm_, table, "ok", LUA_TSTRING)) return WriteLine('+', lua_tostring(vm_, -1));
    if (PushField(vm_, table, "double", LUA_TNUMBER)) return WriteDouble(lua_tonumber(vm_, -1));
    if (PushField(vm_, table, "big_number", LUA_TSTRING))
      return WriteLine(resp3_ ? '(' : '$', StringAt(vm_, -1));
    if (PushField(vm_, table, "verbatim_string", LUA_TTABLE) &&
        PushField(vm_, -1, "format", LUA_TSTRING) && PushField(vm_, -2, "string", LUA_TSTRING)) {
      return WriteVerbatim(StringAt(vm_, -2).substr(0, 3), StringAt(vm_, -1));
    }
    if (PushField(vm_, table, "map", LUA_TTABLE)) return WriteMapOrSet(/*is_map=*/true);
    if (PushField(vm_, table, "set", LUA_TTABLE)) return WriteMapOrSet(/*is_map=*/false);
    WriteArray(table);
  }

  void WriteDouble(double number) {
    const std::string text = FormatNumber(number);
    out_ += resp3_ ? ',' + text + "\r\n" : kv::redis::Bulk(text);
  }

  void WriteVerbatim(std::string_view format, std::string_view text) {
    if (!resp3_) return WriteBulk(text);
    WriteHead('=', text.size() + 4);
    out_.append(format).append(3 - format.size(), ' ').append(1, ':');
    WriteText(text);
  }

  // The head comes last, because the collector may empty a weak table at any time.
  void InsertHead(size_t offset, char type, size_t count) {
    Charge(vm_, (out_.size() - offset) / 64);
    out_.insert(offset, type + std::to_string(count) + "\r\n");
  }

  void WriteMapOrSet(bool is_map) {
    const int table = lua_gettop(vm_);
    const size_t offset = out_.size();
    size_t count = 0;
    for (lua_pushnil(vm_); lua_next(vm_, table) != 0; lua_pop(vm_, 1)) {
      Write(table + 1);
      if (is_map) Write(table + 2);
      ++count;
    }
    if (resp3_) return InsertHead(offset, is_map ? '%' : '~', count);
    InsertHead(offset, '*', is_map ? 2 * count : count);
  }

  void WriteArray(int table) {
    const size_t offset = out_.size();
    for (int count = 0;; ++count) {
      lua_rawgeti(vm_, table, count + 1);
      if (lua_isnil(vm_, -1)) return InsertHead(offset, '*', count);
      Write(lua_gettop(vm_));
      lua_pop(vm_, 1);
    }
  }

  lua_State* vm_;
  bool resp3_;
  bool has_booleans_;
  std::string& out_;
  int depth_ = 0;
};

}  // namespace

void PushReply(lua_State* vm, std::string_view reply) { ReplyReader(vm, reply).PushValue(); }

void PushTagged(lua_State* vm, const char* name, std::string_view text) {
  PushString(vm, text);
  TagValue(vm, name);
}

void AppendReply(lua_State* vm, ReplyProtocols protocols, std::string& out) {
  ReplyWriter(vm, protocols, out).Write(lua_gettop(vm));
}

std::string FormatNumber(double number) {
  char text[32];
  return {text, std::to_chars(text, std::end(text), number, std::chars_format::general, 17).ptr};
}

}  // namespace flotilla::server::lua
