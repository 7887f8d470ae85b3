// Debian's cjson, within the limits of a script. The library allocates with malloc, exits if that
// fails, and has loops that no hook sees. server/core/lua/CMakeLists.txt therefore renames some of
// the functions that it calls to the ones here.
#include <cstddef>

#include "server/core/lua/budget.h"
#include "server/core/lua/libraries.h"

extern "C" {
#include <lua-cjson.h>
}

namespace flotilla::server::lua {

extern "C" {

void* flotilla_cjson_malloc(size_t bytes) {
  return Budget::Current().ResizeExternal(nullptr, bytes);
}

void* flotilla_cjson_realloc(void* block, size_t bytes) {
  return Budget::Current().ResizeExternal(block, bytes);
}

void flotilla_cjson_free(void* block) { Budget::Current().ResizeExternal(block, 0); }

// It is called for each level of nesting.
int flotilla_cjson_lua_checkstack(lua_State* vm, int slots) {
  Charge(vm, 10);
  return lua_checkstack(vm, slots);
}

// It is called for each key and value that is encoded.
int flotilla_cjson_lua_type(lua_State* vm, int index) {
  const int type = lua_type(vm, index);
  Charge(vm, 10, type == LUA_TSTRING ? lua_objlen(vm, index) : 0);
  return type;
}

void flotilla_cjson_lua_pushlstring(lua_State* vm, const char* data, size_t size) {
  Charge(vm, 10, size);
  lua_pushlstring(vm, data, size);
}

}  // extern "C"

namespace {

// Few scripts change a setting, so it is simplest to give the next one a new state.
int AccessJsonSetting(lua_State* vm) {
  if (lua_gettop(vm) > 0) Budget::Current().ForbidReuse();
  return CallWrapped(vm);
}

}  // namespace

void OpenJson(lua_State* vm) {
  OpenStockLibrary(vm, luaopen_cjson);
  Wrap(vm,
       {"decode_invalid_numbers", "decode_max_depth", "encode_invalid_numbers",
        "encode_keep_buffer", "encode_max_depth", "encode_number_precision", "encode_sparse_array"},
       AccessJsonSetting);
  lua_setglobal(vm, "cjson");
}

}  // namespace flotilla::server::lua
