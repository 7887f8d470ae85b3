#include "server/core/lua/read_only.h"

#include "server/core/lua/budget.h"
#include "server/core/lua/libraries.h"

namespace flotilla::server::lua {

namespace {

constexpr const char* kReadOnlyTable = "Attempt to modify a readonly table";

int RefuseAssignment(lua_State* vm) { return luaL_error(vm, "%s", kReadOnlyTable); }

int RefuseUnknownGlobal(lua_State* vm) {
  return luaL_error(vm, "Script attempted to access nonexistent global variable '%s'",
                    luaL_checkstring(vm, 2));
}

// If the first argument is a proxy, replaces it with its table, which the registry holds.
bool ResolveProxy(lua_State* vm) {
  if (lua_getmetatable(vm, 1) == 0) return false;
  lua_pop(vm, 1);
  if (!lua_istable(vm, 1)) return false;
  lua_pushvalue(vm, 1);
  lua_rawget(vm, LUA_REGISTRYINDEX);
  if (lua_isnil(vm, -1)) {
    lua_pop(vm, 1);
    return false;
  }
  lua_replace(vm, 1);
  return true;
}

int ReadThroughProxy(lua_State* vm) {
  Charge(vm, 4);
  ResolveProxy(vm);
  return CallWrapped(vm);
}

int WriteUnlessProxy(lua_State* vm) {
  if (!ResolveProxy(vm)) return CallWrapped(vm);
  lua_pushstring(vm, kReadOnlyTable);
  return lua_error(vm);
}

// Replaces the table on top of the stack. getmetatable will return the value at `shown_metatable`.
void ReplaceWithProxy(lua_State* vm, int shown_metatable) {
  const int table = lua_gettop(vm);
  lua_newtable(vm);
  lua_insert(vm, table);
  lua_newtable(vm);
  lua_pushvalue(vm, -2);
  lua_setfield(vm, -2, "__index");
  Define(vm, {{"__newindex", RefuseAssignment}});
  lua_pushvalue(vm, shown_metatable);
  lua_setfield(vm, -2, "__metatable");
  lua_setmetatable(vm, table);
  lua_pushvalue(vm, table);
  lua_insert(vm, -2);
  lua_rawset(vm, LUA_REGISTRYINDEX);
}

// These functions ignore metamethods. The other ones that do cannot change an empty table.
void WrapRawAccess(lua_State* vm) {
  lua_pushvalue(vm, LUA_GLOBALSINDEX);
  Wrap(vm, {"next", "rawget"}, ReadThroughProxy);
  Wrap(vm, {"rawset", "setmetatable"}, WriteUnlessProxy);
  lua_getglobal(vm, "pairs");
  lua_getglobal(vm, "next");
  lua_setupvalue(vm, -2, 1);
  lua_getglobal(vm, "table");
  Wrap(vm, {"insert"}, WriteUnlessProxy);
  lua_pop(vm, 3);
}

void ProtectStringMetatable(lua_State* vm, int shown_metatable) {
  lua_pushliteral(vm, "");
  lua_getmetatable(vm, -1);
  lua_newtable(vm);
  lua_getglobal(vm, "string");
  lua_setfield(vm, -2, "__index");
  ReplaceWithProxy(vm, shown_metatable);
  lua_setfield(vm, -2, "__metatable");
  lua_pop(vm, 2);
}

}  // namespace

void MakeGlobalsReadOnly(lua_State* vm) {
  WrapRawAccess(vm);
  lua_newtable(vm);
  const int empty_proxy = lua_gettop(vm);
  ReplaceWithProxy(vm, empty_proxy);

  lua_pushnil(vm);
  while (lua_next(vm, LUA_GLOBALSINDEX) != 0) {
    if (lua_istable(vm, -1)) ReplaceWithProxy(vm, empty_proxy);
    lua_setglobal(vm, lua_tostring(vm, -2));
  }
  ProtectStringMetatable(vm, empty_proxy);

  lua_newtable(vm);
  Define(vm, {{"__index", RefuseUnknownGlobal}});
  lua_setmetatable(vm, LUA_GLOBALSINDEX);
  lua_getglobal(vm, "_G");
  lua_replace(vm, LUA_GLOBALSINDEX);
  lua_pop(vm, 1);
}

void PushWritableGlobals(lua_State* vm) {
  lua_pushvalue(vm, LUA_GLOBALSINDEX);
  lua_rawget(vm, LUA_REGISTRYINDEX);
}

}  // namespace flotilla::server::lua
