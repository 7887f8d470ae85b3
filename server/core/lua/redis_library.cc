// The library `redis`.
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "server/core/lua/budget.h"
#include "server/core/lua/libraries.h"
#include "server/core/lua/replies.h"
#include "server/core/lua/sha1.h"

namespace flotilla::server::lua {

namespace {

constexpr uint64_t kInstructionsPerCommand = 250;

constexpr std::pair<const char*, int> kRedisConstants[] = {
    {"LOG_DEBUG", 0},  {"LOG_VERBOSE", 1},
    {"LOG_NOTICE", 2}, {"LOG_WARNING", 3},
    {"REPL_NONE", 0},  {"REPL_AOF", 1},
    {"REPL_SLAVE", 2}, {"REPL_REPLICA", 2},
    {"REPL_ALL", 3},   {"REDIS_VERSION_NUM", 0x07000f}};

int ReturnError(lua_State* vm, std::string_view text) {
  PushTagged(vm, "err", text);
  return 1;
}

int RaiseError(lua_State* vm, std::string_view text) {
  PushTagged(vm, "err", text);
  return lua_error(vm);
}

// Nothing in here may raise a Lua error.
kv::redis::Reply RunArguments(lua_State* vm, const RunContext& context) {
  const int count = lua_gettop(vm);
  if (count == 0) return "-ERR Please specify at least one argument for this redis lib call\r\n";
  kv::redis::Words words;
  words.reserve(count);
  for (int i = 1; i <= count; ++i) {
    if (lua_type(vm, i) == LUA_TNUMBER) {
      words.push_back(FormatNumber(lua_tonumber(vm, i)));
    } else if (lua_type(vm, i) == LUA_TSTRING) {
      words.emplace_back(StringAt(vm, i));
    } else {
      return "-ERR Lua redis lib command arguments must be strings or integers\r\n";
    }
  }
  absl::AsciiStrToLower(&words.front());
  return (*context.run_command)(std::move(words), context.resp3);
}

int RedisPcall(lua_State* vm) {
  const size_t bytes = ChargeArguments(vm);
  Budget::Current().RequireMemory(bytes);
  // The caller may keep the words until the commit, so each of their bytes counts in full.
  Charge(vm, kInstructionsPerCommand + sizeof(std::string) * lua_gettop(vm) + bytes);
  RunContext& context = ContextOf(vm);
  context.buffer = RunArguments(vm, context);
  if (context.buffer.empty()) {
    Budget::Current().Abort("-ERR the script was abandoned\r\n");
    Charge(vm, 0);
  }
  lua_settop(vm, 0);
  PushReply(vm, context.buffer);
  return 1;
}

int RedisCall(lua_State* vm) {
  RedisPcall(vm);
  return kv::redis::IsError(ContextOf(vm).buffer) ? lua_error(vm) : 1;
}

bool HasOneString(lua_State* vm) { return lua_gettop(vm) == 1 && lua_type(vm, 1) == LUA_TSTRING; }

int MakeStatusReply(lua_State* vm) {
  if (!HasOneString(vm)) return ReturnError(vm, "ERR wrong number or type of arguments");
  ChargeArguments(vm);
  PushTagged(vm, "ok", StringAt(vm, 1));
  return 1;
}

int MakeErrorReply(lua_State* vm) {
  if (!HasOneString(vm)) return ReturnError(vm, "ERR wrong number or type of arguments");
  ChargeArguments(vm);
  std::string_view text = lua_tostring(vm, 1);
  if (text.starts_with('-')) text.remove_prefix(1);
  const bool has_code = text.find(' ') != std::string_view::npos;
  PushString(vm, has_code ? "" : "ERR ");
  PushString(vm, text.substr(0, text.find_last_not_of("\r\n") + 1));
  lua_concat(vm, 2);
  return ReturnError(vm, StringAt(vm, -1));
}

int HashString(lua_State* vm) {
  if (lua_gettop(vm) != 1) return RaiseError(vm, "ERR wrong number of arguments");
  const std::string_view text = StringAt(vm, 1);
  Charge(vm, 100, text.size());
  ContextOf(vm).buffer = Sha1Hex(text);
  PushString(vm, ContextOf(vm).buffer);
  return 1;
}

// The message is dropped: a script may run several times, and could flood the node's log.
int CheckLogArguments(lua_State* vm) {
  if (lua_gettop(vm) < 2) return RaiseError(vm, "ERR redis.log() requires two arguments or more.");
  if (lua_isnumber(vm, 1) == 0)
    return RaiseError(vm, "ERR First argument must be a number (log level).");
  const lua_Integer level = lua_tointeger(vm, 1);
  return level < 0 || level > 3 ? RaiseError(vm, "ERR Invalid debug level.") : 0;
}

int SetProtocol(lua_State* vm) {
  if (lua_gettop(vm) != 1) return RaiseError(vm, "ERR redis.setresp() requires one argument.");
  const lua_Integer version = lua_tointeger(vm, 1);
  if (version != 2 && version != 3) return RaiseError(vm, "ERR RESP version must be 2 or 3.");
  ContextOf(vm).resp3 = version == 3;
  return 0;
}

// Every write is replicated, whatever the script asks for.
int CheckReplicationFlags(lua_State* vm) {
  if (lua_gettop(vm) != 1) return RaiseError(vm, "ERR redis.set_repl() requires two arguments.");
  const lua_Integer flags = lua_tointeger(vm, 1);
  if (flags >= 0 && flags <= 3) return 0;
  return RaiseError(
      vm, "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
}

template <bool kValue>
int ReturnBoolean(lua_State* vm) {
  lua_pushboolean(vm, kValue);
  return 1;
}

}  // namespace

void OpenRedis(lua_State* vm, RunContext& context) {
  lua_newtable(vm);
  Define(vm,
         {{"call", RedisCall},
          {"pcall", RedisPcall},
          {"status_reply", MakeStatusReply},
          {"error_reply", MakeErrorReply},
          {"sha1hex", HashString},
          {"log", CheckLogArguments},
          {"setresp", SetProtocol},
          {"set_repl", CheckReplicationFlags},
          {"replicate_commands", ReturnBoolean<true>},
          {"breakpoint", ReturnBoolean<false>},
          {"debug", [](lua_State*) { return 0; }}},
         &context);
  for (const auto& [name, value] : kRedisConstants) {
    lua_pushinteger(vm, value);
    lua_setfield(vm, -2, name);
  }
  lua_pushliteral(vm, "7.0.15");
  lua_setfield(vm, -2, "REDIS_VERSION");
  lua_setglobal(vm, "redis");
}

}  // namespace flotilla::server::lua
