#include "server/core/lua/libraries.h"

#include "server/core/lua/budget.h"

namespace flotilla::server::lua {

void OpenStockLibrary(lua_State* vm, lua_CFunction open) {
  lua_pushcfunction(vm, open);
  lua_call(vm, 0, 1);
}

void Define(lua_State* vm, std::initializer_list<luaL_Reg> functions, RunContext* context) {
  for (const luaL_Reg& function : functions) {
    lua_pushlightuserdata(vm, context);
    lua_pushcclosure(vm, function.func, 1);
    lua_setfield(vm, -2, function.name);
  }
}

RunContext& ContextOf(lua_State* vm) {
  return *static_cast<RunContext*>(lua_touserdata(vm, lua_upvalueindex(1)));
}

void Wrap(lua_State* vm, std::initializer_list<const char*> names, lua_CFunction wrapper) {
  for (const char* name : names) {
    lua_getfield(vm, -1, name);
    luaL_checktype(vm, -1, LUA_TFUNCTION);
    if (lua_getupvalue(vm, -1, 1) == nullptr) lua_pushnil(vm);
    lua_insert(vm, -2);
    lua_pushcclosure(vm, wrapper, 2);
    lua_setfield(vm, -2, name);
  }
}

int CallWrapped(lua_State* vm) { return lua_tocfunction(vm, lua_upvalueindex(2))(vm); }

int ChargeAndCallWrapped(lua_State* vm) {
  ChargeArguments(vm);
  return CallWrapped(vm);
}

size_t ChargeArguments(lua_State* vm) {
  const int count = lua_gettop(vm);
  size_t bytes = 0;
  for (int i = 1; i <= count; ++i) {
    if (lua_type(vm, i) == LUA_TSTRING) bytes += lua_objlen(vm, i);
  }
  Charge(vm, 4 + 2 * count, bytes);
  return bytes;
}

bool PushField(lua_State* vm, int table, const char* name, int type) {
  if (!lua_istable(vm, table)) return false;
  lua_pushstring(vm, name);
  lua_rawget(vm, table < 0 ? table - 1 : table);
  if (lua_type(vm, -1) == type) return true;
  lua_pop(vm, 1);
  return false;
}

}  // namespace flotilla::server::lua
