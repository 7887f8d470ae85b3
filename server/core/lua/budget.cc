#include "server/core/lua/budget.h"

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <ctime>
#include <utility>

#include "base/check.h"
#include "base/limit.h"

namespace flotilla::server::lua {

namespace {

constexpr const char* kKilled = "-ERR Script killed by user with SCRIPT KILL...\r\n";
constexpr const char* kOutOfInstructions = "-ERR the script exceeded its instruction limit\r\n";
constexpr const char* kOutOfTime = "-ERR the script exceeded its CPU time limit\r\n";
constexpr const char* kOutOfMemory = "-ERR the script exceeded its memory limit\r\n";
constexpr const char* kOutOfStack = "-ERR the script exceeded its stack limit\r\n";
constexpr const char* kTableTooLarge = "-ERR the script exceeded 131072 hash keys in a table\r\n";

// Half of what glibc gives a thread if the stack size is unlimited.
constexpr uintptr_t kStackBytesMax = 1 << 20;
// Any instruction may scan the longest string, so long strings make the hook run more often.
constexpr size_t kScannedBytesPerHook = 32 << 20;
// lua_resume allocates its error messages unprotected, where a failure would end the process.
constexpr size_t kAlwaysGrantedBytes = 128;
// Between runs. This also bounds the cache of compiled scripts.
FLOTILLA_LIMIT(size_t, kRetainedBytesMax, 8 << 20, 64 << 10);
constexpr int kRetainedHookIntervalMin = 30;

thread_local Budget* current_budget = nullptr;

std::chrono::nanoseconds ReadClock(clockid_t clock) {
  timespec now{};
  clock_gettime(clock, &now);
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

// One instruction rehashes a whole table, in quadratic time if its keys collide: seconds at this
// size, and minutes at the memory limit. Only its size tells a hash part from other blocks.
bool IsOversizedHashPart(size_t bytes) {
  constexpr size_t kNodeBytes = 40;
  return bytes > kNodeBytes << 17 && bytes % kNodeBytes == 0 &&
         std::has_single_bit(bytes / kNodeBytes);
}

uintptr_t StackPosition() { return reinterpret_cast<uintptr_t>(__builtin_frame_address(0)); }

}  // namespace

Budget::Budget(ScriptLimits limits) : limits_(limits), hook_interval_(kHookIntervalMax) {
  current_budget = this;
  vm_ = lua_newstate(Allocate, this);
  FLOTILLA_CHECK(vm_ != nullptr);
}

[[gnu::noinline]] Budget::~Budget() {
  current_budget = this;  // for the finalizer of cjson
  running_ = nullptr;
  lua_close(vm_);
  for (const auto& [block, bytes] : external_blocks_) std::free(block);
  current_budget = nullptr;
}

// At shutdown a paused script ends on another thread, so no caller may keep the variable's address.
[[gnu::noinline]] Budget& Budget::Current() { return *current_budget; }

void Budget::Begin(const std::atomic<bool>* stop) {
  current_budget = this;
  running_ = vm_;
  stop_ = stop;
  spent_ = 0;
  tick_ = ReadClock(CLOCK_MONOTONIC_COARSE);
  cpu_deadline_ = {};
  stack_start_ = StackPosition();
  allowed_bytes_ = used_bytes_ + limits_.memory_bytes;
  collect_at_bytes_ = used_bytes_ + limits_.memory_bytes / 2;
  lua_sethook(vm_, OnInstructions, LUA_MASKCOUNT, hook_interval_);
}

[[gnu::noinline]] void Budget::Continue() {
  current_budget = this;
  cpu_deadline_ = {};
}

bool Budget::Spend(uint64_t instructions) {
  if (running_ == nullptr) return true;
  spent_ += std::min(instructions, limits_.instructions);
  if (spent_ >= limits_.instructions) Abort(kOutOfInstructions);
  if (stop_ != nullptr && stop_->load(std::memory_order_relaxed)) Abort(kKilled);
  if (StackPosition() + kStackBytesMax < stack_start_) Abort(kOutOfStack);
  CheckCpuTime();
  return abort_reply_ == nullptr;
}

// Reading the CPU time takes a system call, so it waits for a tick of the cheapest clock.
void Budget::CheckCpuTime() {
  const auto tick = ReadClock(CLOCK_MONOTONIC_COARSE);
  if (std::exchange(tick_, tick) == tick) return;
  const auto now = ReadClock(CLOCK_THREAD_CPUTIME_ID);
  if (cpu_deadline_.count() == 0) cpu_deadline_ = now + limits_.cpu_time;
  if (now >= cpu_deadline_) Abort(kOutOfTime);
}

void Budget::Abort(const char* reply) {
  if (abort_reply_ == nullptr) abort_reply_ = reply;
  UpdateHook();
}

bool Budget::RequireMemory(size_t bytes) {
  if (running_ == nullptr) return true;
  if (bytes > allowed_bytes_ || used_bytes_ > allowed_bytes_ - bytes) Abort(kOutOfMemory);
  return abort_reply_ == nullptr;
}

void Budget::CollectGarbage() {
  Charge(running_, used_bytes_ / 16);
  lua_gc(running_, LUA_GCCOLLECT, 0);
  collect_at_bytes_ = (used_bytes_ + allowed_bytes_) / 2;
}

int Budget::Resume(lua_State* coroutine, int arguments) {
  // A suspended coroutine has no protected call that could catch a lack of memory.
  may_refuse_memory_ = false;
  const bool has_room = lua_checkstack(coroutine, arguments) != 0;
  may_refuse_memory_ = true;
  if (!has_room) luaL_error(running_, "too many arguments to resume");
  Charge(running_, 20 + arguments);

  lua_State* caller = std::exchange(running_, coroutine);
  lua_xmove(caller, coroutine, arguments);
  lua_setlevel(caller, coroutine);
  UpdateHook();
  const int status = lua_resume(coroutine, arguments);
  running_ = caller;
  UpdateHook();
  Charge(caller, 0);
  return status;
}

void* Budget::ResizeExternal(void* block, size_t bytes) {
  const size_t old_bytes = block == nullptr ? 0 : external_blocks_.at(block);
  if (bytes > old_bytes) {
    RequireMemory(bytes - old_bytes);
    Charge(running_, 0, bytes);
  }
  external_blocks_.erase(block);
  used_bytes_ = used_bytes_ - old_bytes + bytes;
  if (bytes == 0) {
    std::free(block);
    return nullptr;
  }
  void* resized = std::realloc(block, bytes);
  FLOTILLA_CHECK(resized != nullptr);
  external_blocks_[resized] = bytes;
  return resized;
}

bool Budget::IsReusable() const {
  return may_reuse_ && abort_reply_ == nullptr && used_bytes_ <= kRetainedBytesMax &&
         hook_interval_ >= kRetainedHookIntervalMin;
}

void* Budget::Allocate(void* budget, void* block, size_t old_bytes, size_t bytes) {
  Budget& self = *static_cast<Budget*>(budget);
  const bool is_limited = bytes > old_bytes && self.running_ != nullptr;
  if (is_limited && !self.AllowGrowth(old_bytes, bytes)) return nullptr;
  self.used_bytes_ = self.used_bytes_ - old_bytes + bytes;
  if (is_limited) self.UpdateHook();
  if (bytes == 0) {
    std::free(block);
    return nullptr;
  }
  void* resized = std::realloc(block, bytes);
  FLOTILLA_CHECK(resized != nullptr);
  return resized;
}

bool Budget::AllowGrowth(size_t old_bytes, size_t bytes) {
  if (old_bytes == 0 && IsOversizedHashPart(bytes)) Abort(kTableTooLarge);
  // A block that grows is not a string, but an array or a stack of 16-byte values.
  const size_t items = old_bytes == 0 ? bytes : bytes / 16;
  if (items > kScannedBytesPerHook / kHookIntervalMax) {
    hook_interval_ = std::clamp(static_cast<int>(kScannedBytesPerHook / items), 1, hook_interval_);
  }
  if (RequireMemory(bytes - old_bytes) && Spend(8 + bytes / 64)) return true;
  return bytes <= kAlwaysGrantedBytes || !may_refuse_memory_;
}

void Budget::OnInstructions(lua_State* vm, lua_Debug* /*event*/) {
  Budget& self = Current();
  Charge(vm, lua_gethookcount(vm));
  // Lua 5.1 cannot collect when an allocation fails, so garbage must go well before the limit.
  if (self.used_bytes_ > self.collect_at_bytes_) self.CollectGarbage();
  self.UpdateHook();
}

void Budget::UpdateHook() {
  const bool is_urgent = abort_reply_ != nullptr || used_bytes_ > collect_at_bytes_;
  const int interval = is_urgent ? 1 : hook_interval_;
  // Setting the hook restarts its count.
  if (lua_gethookcount(running_) == interval) return;
  lua_sethook(running_, OnInstructions, LUA_MASKCOUNT, interval);
}

void Charge(lua_State* vm, uint64_t instructions, size_t bytes) {
  if (Budget::Current().Spend(instructions + bytes / kBytesPerInstruction)) return;
  lua_pushnil(vm);
  lua_error(vm);
}

}  // namespace flotilla::server::lua
