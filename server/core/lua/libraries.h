// The libraries that scripts see, and what their functions share. All of these may raise Lua
// errors.
#ifndef FLOTILLA_SERVER_CORE_LUA_LIBRARIES_H_
#define FLOTILLA_SERVER_CORE_LUA_LIBRARIES_H_

#include <cstdint>
#include <initializer_list>
#include <limits>
#include <lua.hpp>
#include <string>
#include <string_view>

#include "server/core/lua/interpreter.h"

namespace flotilla::server::lua {

// What the libraries keep during one run. It lives outside the protected call.
struct RunContext {
  const CommandRunner* run_command = nullptr;
  bool resp3 = false;   // redis.setresp
  uint64_t random = 0;  // the state of math.random
  std::string buffer;   // for a function that runs no Lua code while it uses it
};

// Each defines its globals, and may leave values on the stack. `context` must outlive the state.
void OpenBase(lua_State* vm);
void OpenTable(lua_State* vm);
void OpenString(lua_State* vm);
void OpenMathAndBit(lua_State* vm, RunContext& context);
void OpenJson(lua_State* vm);
void OpenMessagePack(lua_State* vm, RunContext& context);
void OpenStruct(lua_State* vm);
void OpenRedis(lua_State* vm, RunContext& context);

// Pushes the compiled function, or else the error message. It never accepts bytecode.
bool LoadSource(lua_State* vm, std::string_view source, const char* name);

// Runs a luaopen function, and pushes the library's table.
void OpenStockLibrary(lua_State* vm, lua_CFunction open);
// Adds functions to the table on top of the stack. With a context, they may call ContextOf.
void Define(lua_State* vm, std::initializer_list<luaL_Reg> functions,
            RunContext* context = nullptr);
RunContext& ContextOf(lua_State* vm);

// Replaces C functions, of at most one upvalue, in the table on top of the stack. The wrapper runs
// the original with CallWrapped, in its own frame, so that errors keep their names and lines.
void Wrap(lua_State* vm, std::initializer_list<const char*> names, lua_CFunction wrapper);
int CallWrapped(lua_State* vm);
// A wrapper for functions whose cost is linear in the size of their arguments.
int ChargeAndCallWrapped(lua_State* vm);
// Charges for all values on the stack, and returns the total size of the strings among them.
size_t ChargeArguments(lua_State* vm);

// Pushes a table's field if it has the given type, and otherwise nothing. Ignores metamethods.
bool PushField(lua_State* vm, int table, const char* name, int type);

inline void PushString(lua_State* vm, std::string_view text) {
  lua_pushlstring(vm, text.empty() ? "" : text.data(), text.size());
}

// Empty unless the value is a string or a number.
inline std::string_view StringAt(lua_State* vm, int index) {
  size_t size = 0;
  const char* data = lua_tolstring(vm, index, &size);
  return {data, size};
}

inline std::string_view StringArgument(lua_State* vm, int index) {
  size_t size = 0;
  const char* data = luaL_checklstring(vm, index, &size);
  return {data, size};
}

// Out of range, the result is that of Redis on x86-64.
inline int64_t TruncateNumber(double number) {
  const bool fits = number >= -0x1p63 && number < 0x1p63;
  return fits ? static_cast<int64_t>(number) : std::numeric_limits<int64_t>::min();
}

}  // namespace flotilla::server::lua

#endif  // FLOTILLA_SERVER_CORE_LUA_LIBRARIES_H_
