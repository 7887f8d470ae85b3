#include "server/core/lua/interpreter.h"

#include <cstring>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "server/core/lua/budget.h"
#include "server/core/lua/libraries.h"
#include "server/core/lua/read_only.h"
#include "server/core/lua/replies.h"

namespace flotilla::server::lua {

namespace {

// Cuts a text that the script controls.
absl::string_view ErrorPart(const char* text) { return {text, strnlen(text, 64 << 10)}; }

// Describes the error on top of the stack.
const char* ErrorText(lua_State* vm) {
  if (PushField(vm, -1, "err", LUA_TSTRING)) return lua_tostring(vm, -1);
  const char* text = lua_istable(vm, -1) ? "unknown error" : luaL_typename(vm, -1);
  if (lua_isboolean(vm, -1)) text = lua_toboolean(vm, -1) != 0 ? "true" : "false";
  if (lua_isstring(vm, -1) != 0) text = lua_tostring(vm, -1);
  return lua_pushfstring(vm, "ERR %s", text);
}

// Sets a field of the table on top of the stack.
void SetStrings(lua_State* vm, const char* name, std::span<const std::string> strings) {
  lua_createtable(vm, static_cast<int>(strings.size()), 0);
  int index = 0;
  for (const std::string& text : strings) {
    Charge(vm, 4, text.size());
    PushString(vm, text);
    lua_rawseti(vm, -2, ++index);
  }
  lua_setfield(vm, -2, name);
}

}  // namespace

class Interpreter::State {
 public:
  explicit State(ScriptLimits limits) : budget_(limits) {
    FLOTILLA_CHECK(Protected<&State::OpenLibraries>());
  }

  bool IsReusable() const { return budget_.IsReusable(); }
  Budget& budget() { return budget_; }

  // Without `run_command` it only compiles, and then the reply is empty or an error.
  Outcome Execute(const Invocation& invocation, const CommandRunner* run_command) {
    invocation_ = &invocation;
    // The multiplication spreads similar seeds over the generator's 48 bits.
    context_ = {.run_command = run_command, .random = invocation.seed * 0x9E3779B97F4A7C15 >> 16};
    error_suffix_.clear();
    budget_.Begin(invocation.stop);
    if (!Protected<&State::CompileAndRun>()) budget_.Abort("-ERR the interpreter failed\r\n");
    std::string().swap(context_.buffer);

    Outcome outcome{.reply = std::exchange(reply_, {}), .instructions = budget_.spent()};
    if (const char* reply = budget_.abort_reply()) {
      outcome.is_aborted = true;
      outcome.reply =
          kv::redis::Error(std::string(reply + 1, std::strlen(reply) - 3) + error_suffix_);
    }
    return outcome;
  }

 private:
  // Every use of Lua goes through here, because an unprotected error ends the process.
  template <void (State::*kMethod)(lua_State*)>
  bool Protected() {
    const auto call = [](lua_State* vm) {
      (static_cast<State*>(lua_touserdata(vm, 1))->*kMethod)(vm);
      return 0;
    };
    return lua_cpcall(budget_.vm(), call, this) == 0;
  }

  void OpenLibraries(lua_State* vm) {
    OpenBase(vm);
    OpenTable(vm);
    OpenString(vm);
    OpenMathAndBit(vm, context_);
    OpenJson(vm);
    OpenMessagePack(vm, context_);
    OpenStruct(vm);
    OpenRedis(vm, context_);
    lua_settop(vm, 0);
    MakeGlobalsReadOnly(vm);
    lua_pushlightuserdata(vm, this);
    lua_pushcclosure(vm, RecordErrorLine, 1);
    error_handler_ = luaL_ref(vm, LUA_REGISTRYINDEX);
  }

  static int RecordErrorLine(lua_State* vm) {
    State& self = *static_cast<State*>(lua_touserdata(vm, lua_upvalueindex(1)));
    lua_Debug frame;
    // Lua counts every tail call as a level, so there can be millions.
    for (int level = 1; level < LUAI_MAXCCALLS && lua_getstack(vm, level, &frame) != 0; ++level) {
      lua_getinfo(vm, "Sl", &frame);
      if (frame.currentline < 0) continue;
      self.error_suffix_ = absl::StrCat(" script: ", self.invocation_->script.sha, ", on ",
                                        ErrorPart(frame.source), ":", frame.currentline, ".");
      break;
    }
    return 1;
  }

  // Pushes the script's function, which the registry caches by its digest, or else sets the reply.
  bool PushCompiled(lua_State* vm) {
    const Script& script = invocation_->script;
    lua_getfield(vm, LUA_REGISTRYINDEX, script.sha.c_str());
    if (lua_isfunction(vm, -1)) return true;
    lua_pop(vm, 1);
    std::string_view source = script.source;
    if (script.has_shebang) source.remove_prefix(source.find('\n'));
    if (!LoadSource(vm, source, "@user_script")) {
      const absl::string_view problem = ErrorPart(lua_tostring(vm, -1));
      reply_ =
          kv::redis::Error(absl::StrCat("ERR Error compiling script (new function): ", problem));
      return false;
    }
    lua_pushvalue(vm, -1);
    lua_setfield(vm, LUA_REGISTRYINDEX, script.sha.c_str());
    return true;
  }

  void CompileAndRun(lua_State* vm) {
    lua_rawgeti(vm, LUA_REGISTRYINDEX, error_handler_);
    if (!PushCompiled(vm) || context_.run_command == nullptr) return;
    PushWritableGlobals(vm);
    SetStrings(vm, "KEYS", invocation_->keys);
    SetStrings(vm, "ARGV", invocation_->arguments);
    lua_pop(vm, 1);
    if (lua_pcall(vm, 0, 1, -2) == 0) {
      error_suffix_.clear();  // the parser calls the handler for some errors that it catches
      return AppendReply(vm, {.client_resp3 = invocation_->resp3, .script_resp3 = context_.resp3},
                         reply_);
    }
    const absl::string_view text = ErrorPart(ErrorText(vm));
    reply_ = kv::redis::Error(absl::StrCat(text, error_suffix_));
  }

  Budget budget_;
  RunContext context_;
  int error_handler_ = 0;  // its index in the registry
  const Invocation* invocation_ = nullptr;
  kv::redis::Reply reply_;
  std::string error_suffix_;
};

Interpreter::Interpreter(ScriptLimits limits) : limits_(limits) {}

Interpreter::~Interpreter() = default;

std::optional<kv::redis::Reply> Interpreter::Compile(const Script& script) {
  if (state_ == nullptr) state_ = std::make_unique<State>(limits_);
  Outcome outcome = state_->Execute({.script = script}, nullptr);
  if (!state_->IsReusable()) state_.reset();
  if (outcome.reply.empty()) return std::nullopt;
  return std::move(outcome.reply);
}

Outcome Interpreter::Run(const Invocation& invocation, CommandRunner run_command) {
  if (state_ == nullptr) state_ = std::make_unique<State>(limits_);
  Outcome outcome = state_->Execute(invocation, &run_command);
  if (!state_->IsReusable()) state_.reset();
  return outcome;
}

void Interpreter::Pause(absl::FunctionRef<void()> wait) {
  wait();
  if (state_ != nullptr) state_->budget().Continue();
}

size_t Interpreter::memory() const { return state_ == nullptr ? 0 : state_->budget().used_bytes(); }

}  // namespace flotilla::server::lua
