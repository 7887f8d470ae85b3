// Owns a Lua state, and enforces the limits of the script that runs in it.
//
// Lua raises errors with longjmp. In this directory, no object with a destructor may therefore be
// on the stack during a call to Lua or to Charge.
#ifndef FLOTILLA_SERVER_CORE_LUA_BUDGET_H_
#define FLOTILLA_SERVER_CORE_LUA_BUDGET_H_

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <lua.hpp>
#include <map>

#include "server/core/lua/interpreter.h"

namespace flotilla::server::lua {

// One thread at a time may use it. An abort is final: the owner must then destroy it.
class Budget {
 public:
  explicit Budget(ScriptLimits limits);
  Budget(const Budget&) = delete;
  Budget& operator=(const Budget&) = delete;
  ~Budget();

  // The budget whose run has begun on this thread.
  static Budget& Current();

  // Starts a run with the full limits. Nothing is limited before the first run.
  void Begin(const std::atomic<bool>* stop);
  // Follows a pause, in which other budgets may have run. The CPU time begins anew, because its
  // limit only bounds how long they wait.
  void Continue();
  // Returns false if the run is aborted.
  bool Spend(uint64_t instructions);
  // Makes every further instruction fail. `reply` is a constant in RESP; the first one stays.
  void Abort(const char* reply);
  // Aborts the run and returns false unless that much more memory is allowed.
  bool RequireMemory(size_t bytes);
  void CollectGarbage();

  // Moves the arguments from the running coroutine to the given one, and calls lua_resume.
  int Resume(lua_State* coroutine, int arguments);

  // realloc for a C library that cannot handle a failure; size 0 frees. It raises a Lua error at a
  // limit. The destructor frees the blocks that the library loses to errors.
  void* ResizeExternal(void* block, size_t bytes);

  void ForbidReuse() { may_reuse_ = false; }
  // Whether another script may run in this state.
  bool IsReusable() const;

  lua_State* vm() const { return vm_; }
  const char* abort_reply() const { return abort_reply_; }  // null unless aborted
  uint64_t spent() const { return spent_; }
  size_t used_bytes() const { return used_bytes_; }

 private:
  static void* Allocate(void* budget, void* block, size_t old_bytes, size_t bytes);
  static void OnInstructions(lua_State* vm, lua_Debug* event);

  bool AllowGrowth(size_t old_bytes, size_t bytes);
  void CheckCpuTime();
  void UpdateHook();

  const ScriptLimits limits_;
  lua_State* vm_ = nullptr;
  lua_State* running_ = nullptr;  // vm_ or a coroutine; null while nothing is limited
  const std::atomic<bool>* stop_ = nullptr;
  const char* abort_reply_ = nullptr;
  bool may_reuse_ = true;

  uint64_t spent_ = 0;
  int hook_interval_;  // never grows, because a long string may outlive its run
  std::chrono::nanoseconds tick_{};
  std::chrono::nanoseconds cpu_deadline_{};  // zero until the coarse clock ticks during the run
  uintptr_t stack_start_ = 0;

  size_t used_bytes_ = 0;
  size_t allowed_bytes_ = 0;
  size_t collect_at_bytes_ = 0;
  bool may_refuse_memory_ = true;
  std::map<void*, size_t> external_blocks_;
};

// Lua counts up to this many instructions of a coroutine before it reports them.
inline constexpr int kHookIntervalMax = 1000;
// Scanning or copying this many bytes counts as one instruction.
inline constexpr size_t kBytesPerInstruction = 4;

// Accounts for work outside the virtual machine. Raises a Lua error if the run is aborted.
void Charge(lua_State* vm, uint64_t instructions, size_t bytes = 0);

}  // namespace flotilla::server::lua

#endif  // FLOTILLA_SERVER_CORE_LUA_BUDGET_H_
