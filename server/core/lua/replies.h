// Converts between RESP and Lua values by the rules of Redis 7.0. No metamethod runs, but a limit
// may raise a Lua error.
#ifndef FLOTILLA_SERVER_CORE_LUA_REPLIES_H_
#define FLOTILLA_SERVER_CORE_LUA_REPLIES_H_

#include <lua.hpp>
#include <string>
#include <string_view>

namespace flotilla::server::lua {

// Pushes the value of a command's reply.
void PushReply(lua_State* vm, std::string_view reply);

// Pushes the table {name = text}, which is how a script sees a status or an error.
void PushTagged(lua_State* vm, const char* name, std::string_view text);

struct ReplyProtocols {
  bool client_resp3 = false;
  bool script_resp3 = false;  // it decides how booleans are converted
};

// Appends the value on top of the stack. Aborts the run if `out` would exceed the reply limit.
void AppendReply(lua_State* vm, ReplyProtocols protocols, std::string& out);

// With 17 significant digits, so that no precision is lost.
std::string FormatNumber(double number);

}  // namespace flotilla::server::lua

#endif  // FLOTILLA_SERVER_CORE_LUA_REPLIES_H_
