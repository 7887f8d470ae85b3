// The libraries `math` and `bit`.
#include <algorithm>
#include <cmath>
#include <cstdint>

#include "server/core/lua/libraries.h"

extern "C" {
#include <lua-bitop.h>
}

namespace flotilla::server::lua {

namespace {

// The generator is POSIX's lrand48, so that math.randomseed gives the same numbers as in Redis.
int DrawRandom(lua_State* vm) {
  uint64_t& state = ContextOf(vm).random;
  state = (state * 0x5DEECE66D + 11) % (uint64_t{1} << 48);
  double number = static_cast<double>((state >> 17) % INT32_MAX) / INT32_MAX;
  const int count = lua_gettop(vm);
  if (count > 2) return luaL_error(vm, "wrong number of arguments");
  if (count > 0) {
    const double low = count == 2 ? luaL_checkint(vm, 1) : 1;
    const double high = luaL_checkint(vm, count);
    luaL_argcheck(vm, low <= high, count, "interval is empty");
    number = low + std::floor(number * (high - low + 1));
  }
  lua_pushnumber(vm, number);
  return 1;
}

int SeedRandom(lua_State* vm) {
  ContextOf(vm).random = static_cast<uint64_t>(luaL_checkinteger(vm, 1)) << 16 | 0x330E;
  return 0;
}

// A width of -2^31 makes the library write outside its buffer (CVE-2024-31449).
int ToHexWithSafeWidth(lua_State* vm) {
  if (lua_gettop(vm) >= 2) {
    lua_pushinteger(vm, std::clamp<lua_Integer>(luaL_checkinteger(vm, 2), -8, 8));
    lua_replace(vm, 2);
  }
  return CallWrapped(vm);
}

}  // namespace

// The functions that are charged take thousands of arguments, each of which may be a long string.
void OpenMathAndBit(lua_State* vm, RunContext& context) {
  OpenStockLibrary(vm, luaopen_math);
  Define(vm, {{"random", DrawRandom}, {"randomseed", SeedRandom}}, &context);
  Wrap(vm, {"min", "max"}, ChargeAndCallWrapped);

  OpenStockLibrary(vm, luaopen_bit);
  Wrap(vm, {"band", "bor", "bxor"}, ChargeAndCallWrapped);
  Wrap(vm, {"tohex"}, ToHexWithSafeWidth);
}

}  // namespace flotilla::server::lua
