// Lua's table functions, charged for each element. A table of 31 elements can have a length of a
// billion, so the memory limit does not bound their loops.
#include <algorithm>
#include <climits>
#include <cstdint>
#include <string_view>

#include "server/core/lua/budget.h"
#include "server/core/lua/libraries.h"

namespace flotilla::server::lua {

namespace {

int TableLength(lua_State* vm) {
  luaL_checktype(vm, 1, LUA_TTABLE);
  return static_cast<int>(std::min<size_t>(lua_objlen(vm, 1), INT_MAX - 1));
}

void PushElement(lua_State* vm, int64_t index) {
  Charge(vm, 2);
  lua_rawgeti(vm, 1, static_cast<int>(index));
}

int InsertElement(lua_State* vm) {
  const int end = TableLength(vm) + 1;
  const int count = lua_gettop(vm);
  if (count != 2 && count != 3) return luaL_error(vm, "wrong number of arguments to 'insert'");
  const int position = count == 3 ? luaL_checkint(vm, 2) : end;
  for (int gap = end; gap > position; --gap) {
    PushElement(vm, gap - 1);
    lua_rawseti(vm, 1, gap);
  }
  lua_rawseti(vm, 1, position);
  return 0;
}

int RemoveElement(lua_State* vm) {
  const int last = TableLength(vm);
  const int position = luaL_optint(vm, 2, last);
  if (position < 1 || position > last) return 0;
  PushElement(vm, position);
  for (int gap = position; gap <= last; ++gap) {
    PushElement(vm, gap + 1);
    lua_rawseti(vm, 1, gap);
  }
  return 1;
}

int JoinElements(lua_State* vm) {
  const std::string_view separator = lua_isnoneornil(vm, 2) ? "" : StringArgument(vm, 2);
  const int last = luaL_optint(vm, 4, TableLength(vm));
  luaL_Buffer joined;
  luaL_buffinit(vm, &joined);
  for (int64_t i = luaL_optint(vm, 3, 1); i <= last; ++i) {
    PushElement(vm, i);
    if (lua_isstring(vm, -1) == 0) {
      return luaL_error(vm, "invalid value (%s) at index %d in table for 'concat'",
                        luaL_typename(vm, -1), static_cast<int>(i));
    }
    Charge(vm, 4, StringAt(vm, -1).size() + separator.size());
    luaL_addvalue(&joined);
    if (i < last) luaL_addlstring(&joined, separator.data(), separator.size());
  }
  luaL_pushresult(&joined);
  return 1;
}

// The count overflows in Lua's own version (CVE-2025-46817).
int UnpackElements(lua_State* vm) {
  const int64_t last = luaL_optint(vm, 3, TableLength(vm));
  const int64_t first = luaL_optint(vm, 2, 1);
  const int count = static_cast<int>(std::clamp<int64_t>(last - first + 1, 0, LUAI_MAXCSTACK + 1));
  if (lua_checkstack(vm, count) == 0) return luaL_error(vm, "too many results to unpack");
  for (int i = 0; i < count; ++i) PushElement(vm, first + i);
  return count;
}

int ChargedCallback(lua_State* vm) {
  ChargeArguments(vm);
  lua_pushvalue(vm, lua_upvalueindex(1));
  lua_insert(vm, 1);
  lua_call(vm, lua_gettop(vm) - 1, 1);
  return 1;
}

// The hook does not see a loop in C that calls a C function.
int CallWithChargedCallback(lua_State* vm) {
  Charge(vm, 10);
  if (lua_iscfunction(vm, 2) != 0) {
    lua_settop(vm, 2);
    lua_pushcclosure(vm, ChargedCallback, 1);
  }
  return CallWrapped(vm);
}

int ChargedLessThan(lua_State* vm) {
  ChargeArguments(vm);
  lua_pushboolean(vm, lua_lessthan(vm, 1, 2));
  return 1;
}

int SortElements(lua_State* vm) {
  luaL_checktype(vm, 1, LUA_TTABLE);
  if (!lua_isnoneornil(vm, 2)) return CallWithChargedCallback(vm);
  lua_settop(vm, 1);
  lua_pushcfunction(vm, ChargedLessThan);
  return CallWrapped(vm);
}

int LargestIndex(lua_State* vm) {
  luaL_checktype(vm, 1, LUA_TTABLE);
  double largest = 0;
  for (lua_pushnil(vm); lua_next(vm, 1) != 0; lua_pop(vm, 1)) {
    Charge(vm, 4);
    if (lua_type(vm, -2) == LUA_TNUMBER) largest = std::max(largest, lua_tonumber(vm, -2));
  }
  lua_pushnumber(vm, largest);
  return 1;
}

}  // namespace

void OpenTable(lua_State* vm) {
  OpenStockLibrary(vm, luaopen_table);
  Define(vm, {{"insert", InsertElement},
              {"remove", RemoveElement},
              {"concat", JoinElements},
              {"maxn", LargestIndex}});
  Wrap(vm, {"foreach", "foreachi"}, CallWithChargedCallback);
  Wrap(vm, {"sort"}, SortElements);
  lua_register(vm, "unpack", UnpackElements);
}

}  // namespace flotilla::server::lua
