// Keeps scripts from changing the tables that they share. Stock Lua has no read-only tables, so a
// script sees an empty proxy in place of each, and never gets hold of the table behind it.
#ifndef FLOTILLA_SERVER_CORE_LUA_READ_ONLY_H_
#define FLOTILLA_SERVER_CORE_LUA_READ_ONLY_H_

#include <lua.hpp>

namespace flotilla::server::lua {

// Protects the globals, the libraries and the metatable of strings. Call it after opening them.
void MakeGlobalsReadOnly(lua_State* vm);

// Pushes the table behind the proxy of the globals.
void PushWritableGlobals(lua_State* vm);

}  // namespace flotilla::server::lua

#endif  // FLOTILLA_SERVER_CORE_LUA_READ_ONLY_H_
