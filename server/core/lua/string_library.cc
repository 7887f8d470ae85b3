// Lua's string functions, charged by the bytes that they process.
#include <algorithm>
#include <cstdint>
#include <cstring>
#include <string_view>

#include "absl/strings/ascii.h"
#include "server/core/lua/budget.h"
#include "server/core/lua/libraries.h"
#include "server/core/lua/pattern.h"

namespace flotilla::server::lua {

namespace {

size_t SearchStart(lua_State* vm, std::string_view text) {
  const int64_t position = luaL_optinteger(vm, 3, 1);
  const int64_t size = std::ssize(text);
  return std::clamp<int64_t>(position < 0 ? size + position : position - 1, 0, size);
}

int ReturnNil(lua_State* vm) {
  lua_pushnil(vm);
  return 1;
}

int ReturnRange(lua_State* vm, size_t begin, size_t end) {
  lua_pushinteger(vm, begin + 1);
  lua_pushinteger(vm, end);
  return 2;
}

// memmem takes linear time, unlike string_view::find.
int FindPlain(lua_State* vm, std::string_view text, std::string_view wanted, size_t from) {
  const void* found = memmem(text.data() + from, text.size() - from, wanted.data(), wanted.size());
  const size_t at = found == nullptr ? text.size() : static_cast<const char*>(found) - text.data();
  Charge(vm, 10, at - from + wanted.size());
  return found == nullptr ? ReturnNil(vm) : ReturnRange(vm, at, at + wanted.size());
}

int FindPattern(lua_State* vm) {
  const std::string_view text = StringArgument(vm, 1);
  const std::string_view pattern = StringArgument(vm, 2);
  const size_t from = SearchStart(vm, text);
  if (lua_toboolean(vm, 4) != 0 || std::strpbrk(pattern.data(), "$%(*+-.?[^") == nullptr) {
    return FindPlain(vm, text, pattern, from);
  }
  PatternMatcher matcher(vm, text, pattern, /*may_anchor=*/true);
  if (!matcher.Find(from)) return ReturnNil(vm);
  const int results = ReturnRange(vm, matcher.begin(), matcher.end());
  return matcher.has_captures() ? results + matcher.PushCaptures() : results;
}

int MatchPattern(lua_State* vm) {
  const std::string_view text = StringArgument(vm, 1);
  PatternMatcher matcher(vm, text, StringArgument(vm, 2), /*may_anchor=*/true);
  return matcher.Find(SearchStart(vm, text)) ? matcher.PushCaptures() : ReturnNil(vm);
}

int NextMatch(lua_State* vm) {
  PatternMatcher matcher(vm, StringAt(vm, lua_upvalueindex(1)), StringAt(vm, lua_upvalueindex(2)),
                         /*may_anchor=*/false);
  if (!matcher.Find(lua_tointeger(vm, lua_upvalueindex(3)))) return 0;
  lua_pushinteger(vm, matcher.next_start());
  lua_replace(vm, lua_upvalueindex(3));
  return matcher.PushCaptures();
}

int IterateMatches(lua_State* vm) {
  for (const int index : {1, 2}) StringArgument(vm, index);
  lua_settop(vm, 2);
  lua_pushinteger(vm, 0);
  lua_pushcclosure(vm, NextMatch, 3);
  return 1;
}

void AddText(luaL_Buffer& out, std::string_view text) {
  Charge(out.L, 1, text.size());
  luaL_addlstring(&out, text.data(), text.size());
}

void AddExpanded(lua_State* vm, const PatternMatcher& matcher, luaL_Buffer& out) {
  const std::string_view replacement = StringAt(vm, 3);
  Charge(vm, replacement.size());
  for (size_t i = 0; i < replacement.size(); ++i) {
    const bool is_escaped = replacement[i] == '%';
    if (is_escaped) ++i;
    const char c = i < replacement.size() ? replacement[i] : '\0';
    if (!is_escaped || !absl::ascii_isdigit(c)) {
      luaL_addchar(&out, c);
    } else if (c == '0') {
      AddText(out, matcher.matched());
    } else {
      matcher.PushCapture(c - '1');
      luaL_addvalue(&out);
    }
  }
}

void AddReplacement(lua_State* vm, const PatternMatcher& matcher, luaL_Buffer& out) {
  if (lua_isstring(vm, 3) != 0) return AddExpanded(vm, matcher, out);
  if (lua_istable(vm, 3)) {
    matcher.PushCapture(0);
    lua_gettable(vm, 3);
  } else {
    lua_pushvalue(vm, 3);
    lua_call(vm, matcher.PushCaptures(), 1);
  }
  if (lua_isstring(vm, -1) != 0) return luaL_addvalue(&out);
  if (lua_toboolean(vm, -1) != 0)
    luaL_error(vm, "invalid replacement value (a %s)", luaL_typename(vm, -1));
  lua_pop(vm, 1);
  AddText(out, matcher.matched());
}

int ReplaceMatches(lua_State* vm) {
  const std::string_view text = StringArgument(vm, 1);
  PatternMatcher matcher(vm, text, StringArgument(vm, 2), /*may_anchor=*/true);
  const int most = std::min(luaL_optint(vm, 4, INT32_MAX), matcher.is_anchored() ? 1 : INT32_MAX);
  luaL_argcheck(vm, lua_isstring(vm, 3) || lua_istable(vm, 3) || lua_isfunction(vm, 3), 3,
                "string/function/table expected");
  luaL_Buffer out;
  luaL_buffinit(vm, &out);
  int count = 0;
  size_t copied = 0;
  for (size_t from = 0; count < most && matcher.Find(from); from = matcher.next_start()) {
    AddText(out, text.substr(copied, matcher.begin() - copied));
    AddReplacement(vm, matcher, out);
    copied = matcher.end();
    ++count;
  }
  AddText(out, text.substr(copied));
  luaL_pushresult(&out);
  lua_pushinteger(vm, count);
  return 2;
}

// Lua's own version loops even for an empty string, and leaves much garbage for a long result.
int RepeatString(lua_State* vm) {
  const std::string_view text = StringArgument(vm, 1);
  const size_t size = text.size() * std::clamp<lua_Integer>(luaL_checkinteger(vm, 2), 0, INT32_MAX);
  if (size == 0) {
    lua_pushliteral(vm, "");
    return 1;
  }
  auto* out = static_cast<char*>(Budget::Current().ResizeExternal(nullptr, size));
  for (size_t done = text.copy(out, size); done < size; done *= 2) {
    std::memcpy(out + done, out, std::min(done, size - done));
  }
  lua_pushlstring(vm, out, size);
  Budget::Current().ResizeExternal(out, 0);
  return 1;
}

int CallAndChargeResults(lua_State* vm) {
  const int results = CallWrapped(vm);
  const bool is_string = results == 1 && lua_type(vm, -1) == LUA_TSTRING;
  Charge(vm, 4 + results, is_string ? lua_objlen(vm, -1) : 0);
  return results;
}

}  // namespace

void OpenString(lua_State* vm) {
  OpenStockLibrary(vm, luaopen_string);
  Define(vm, {{"find", FindPattern},
              {"match", MatchPattern},
              {"gmatch", IterateMatches},
              {"gfind", IterateMatches},
              {"gsub", ReplaceMatches},
              {"rep", RepeatString}});
  Wrap(vm, {"char", "format", "lower", "reverse", "upper"}, ChargeAndCallWrapped);
  Wrap(vm, {"byte", "dump", "sub"}, CallAndChargeResults);
}

}  // namespace flotilla::server::lua
