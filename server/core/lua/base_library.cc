// Lua's basic functions and coroutines. Those that catch errors call Charge afterwards, which
// raises an abort again.
#include <string_view>
#include <utility>

#include "server/core/lua/budget.h"
#include "server/core/lua/libraries.h"

namespace flotilla::server::lua {

namespace {

struct SourceReader {
  // The pieces are small because the parser takes quadratic time on some input.
  static const char* Read(lua_State* /*vm*/, void* reader, size_t* size) {
    auto& self = *static_cast<SourceReader*>(reader);
    // Lua recognizes bytecode by its first byte.
    std::string_view piece = " ";
    if (std::exchange(self.has_begun, true)) {
      piece = self.rest.substr(0, 256);
      self.rest.remove_prefix(piece.size());
    }
    *size = piece.size();
    return Budget::Current().Spend(4 * piece.size()) ? piece.data() : nullptr;
  }

  std::string_view rest;
  bool has_begun = false;
};

int ReturnLoaded(lua_State* vm, bool is_loaded) {
  if (is_loaded) return 1;
  lua_pushnil(vm);
  lua_insert(vm, -2);
  return 2;
}

int LoadString(lua_State* vm) {
  const std::string_view source = StringArgument(vm, 1);
  return ReturnLoaded(vm, LoadSource(vm, source, luaL_optstring(vm, 2, source.data())));
}

bool CallProtected(lua_State* vm, int arguments, int results) {
  const bool is_ok = lua_pcall(vm, arguments, results, 0) == 0;
  Charge(vm, is_ok ? 10 : 100);
  return is_ok;
}

int JoinPieces(lua_State* vm) {
  luaL_Buffer source;
  luaL_buffinit(vm, &source);
  while (true) {
    lua_pushvalue(vm, 1);
    lua_call(vm, 0, 1);
    if (!lua_isnil(vm, -1) && lua_isstring(vm, -1) == 0) {
      return luaL_error(vm, "reader function must return a string");
    }
    if (StringAt(vm, -1).empty()) break;
    Charge(vm, 10, lua_objlen(vm, -1));
    luaL_addvalue(&source);
  }
  lua_pop(vm, 1);
  luaL_pushresult(&source);
  return 1;
}

// It reads the whole source first, so that no script runs in the middle of the parser.
int LoadPieces(lua_State* vm) {
  luaL_checktype(vm, 1, LUA_TFUNCTION);
  const char* name = luaL_optstring(vm, 2, "=(load)");
  lua_pushcfunction(vm, JoinPieces);
  lua_pushvalue(vm, 1);
  return ReturnLoaded(vm, CallProtected(vm, 1, 1) && LoadSource(vm, StringAt(vm, -1), name));
}

int ReturnAllAfterStatus(lua_State* vm, bool is_ok) {
  lua_pushboolean(vm, is_ok);
  lua_insert(vm, 1);
  return lua_gettop(vm);
}

// As in Redis, an error table is reduced to its message.
int Pcall(lua_State* vm) {
  if (lua_gettop(vm) == 0) lua_pushnil(vm);
  const bool is_ok = CallProtected(vm, lua_gettop(vm) - 1, LUA_MULTRET);
  if (!is_ok && PushField(vm, 1, "err", LUA_TSTRING)) lua_replace(vm, 1);
  return ReturnAllAfterStatus(vm, is_ok);
}

// The handler runs after the stack is unwound. At the point of the error, hooks may be disabled.
int Xpcall(lua_State* vm) {
  luaL_checkany(vm, 2);
  lua_settop(vm, 2);
  lua_insert(vm, 1);
  const bool is_ok = CallProtected(vm, 0, LUA_MULTRET);
  if (is_ok) {
    lua_remove(vm, 1);
  } else if (!CallProtected(vm, 1, 1)) {
    lua_pushliteral(vm, "error in error handling");
    lua_replace(vm, 1);
  }
  return ReturnAllAfterStatus(vm, is_ok);
}

// The options that tune the collector are ignored, because they would affect later scripts.
int ControlCollector(lua_State* vm) {
  static constexpr const char* kOptions[] = {"collect", "step",     "count",      "stop",
                                             "restart", "setpause", "setstepmul", nullptr};
  const std::string_view option = kOptions[luaL_checkoption(vm, 1, "collect", kOptions)];
  if (option == "count") return CallWrapped(vm);
  if (option == "collect" || option == "step") Budget::Current().CollectGarbage();
  if (option == "step") {
    lua_pushboolean(vm, true);
  } else {
    lua_pushinteger(vm, option.starts_with("set") ? 200 : 0);
  }
  return 1;
}

// Returns null for a suspended coroutine.
const char* StatusUnlessSuspended(lua_State* vm, lua_State* coroutine) {
  if (coroutine == vm) return "running";
  if (lua_status(coroutine) != 0) return lua_status(coroutine) == LUA_YIELD ? nullptr : "dead";
  lua_Debug frame;
  if (lua_getstack(coroutine, 0, &frame) != 0) return "normal";
  return lua_gettop(coroutine) == 0 ? "dead" : nullptr;
}

// Replaces the arguments with the coroutine's results, or else with its error.
bool RunCoroutine(lua_State* vm, lua_State* coroutine, int arguments) {
  if (const char* status = StatusUnlessSuspended(vm, coroutine)) {
    lua_pop(vm, arguments);
    lua_pushfstring(vm, "cannot resume %s coroutine", status);
    return false;
  }
  const int status = Budget::Current().Resume(coroutine, arguments);
  const bool is_ok = status == 0 || status == LUA_YIELD;
  const int results = is_ok ? lua_gettop(coroutine) : 1;
  if (lua_checkstack(vm, results + 1) == 0) luaL_error(vm, "too many results to resume");
  lua_xmove(coroutine, vm, results);
  return is_ok;
}

int ResumeCoroutine(lua_State* vm) {
  luaL_argcheck(vm, lua_isthread(vm, 1), 1, "coroutine expected");
  lua_pushboolean(vm, RunCoroutine(vm, lua_tothread(vm, 1), lua_gettop(vm) - 1));
  lua_replace(vm, 1);
  return lua_gettop(vm);
}

int ResumeOwnCoroutine(lua_State* vm) {
  lua_State* coroutine = lua_tothread(vm, lua_upvalueindex(1));
  if (RunCoroutine(vm, coroutine, lua_gettop(vm))) return lua_gettop(vm);
  if (lua_isstring(vm, 1) != 0) {
    luaL_where(vm, 1);
    lua_pushvalue(vm, 1);
    lua_concat(vm, 2);
  }
  return lua_error(vm);
}

// A coroutine may end before its hook has counted anything.
int CreateCoroutine(lua_State* vm) {
  Charge(vm, kHookIntervalMax);
  return CallWrapped(vm);
}

int WrapCoroutine(lua_State* vm) {
  CreateCoroutine(vm);
  lua_getupvalue(vm, -1, 1);
  lua_pushcclosure(vm, ResumeOwnCoroutine, 1);
  return 1;
}

}  // namespace

bool LoadSource(lua_State* vm, std::string_view source, const char* name) {
  // The parser does not protect its copy of the name from the collector (CVE-2025-49844). Strings
  // are interned, so this is that copy.
  lua_pushstring(vm, name);
  SourceReader reader{.rest = source};
  const int status = lua_load(vm, SourceReader::Read, &reader, name);
  Charge(vm, 100, lua_objlen(vm, -2));
  lua_remove(vm, -2);
  return status == 0;
}

void OpenBase(lua_State* vm) {
  OpenStockLibrary(vm, luaopen_base);
  for (const char* name : {"dofile", "loadfile", "print", "getfenv", "setfenv", "newproxy"}) {
    lua_pushnil(vm);
    lua_setglobal(vm, name);
  }
  Define(vm,
         {{"load", LoadPieces}, {"loadstring", LoadString}, {"pcall", Pcall}, {"xpcall", Xpcall}});
  Wrap(vm, {"collectgarbage"}, ControlCollector);
  Wrap(vm, {"error", "tonumber"}, ChargeAndCallWrapped);

  lua_getglobal(vm, "coroutine");
  Define(vm, {{"resume", ResumeCoroutine}});
  Wrap(vm, {"create"}, CreateCoroutine);
  Wrap(vm, {"wrap"}, WrapCoroutine);
}

}  // namespace flotilla::server::lua
