// The library `cmsgpack`: MessagePack without its binary and extension types, as in Redis.
#include <algorithm>
#include <bit>
#include <cfloat>
#include <cmath>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "server/core/lua/budget.h"
#include "server/core/lua/libraries.h"

namespace flotilla::server::lua {

namespace {

// The first byte of a value. The wider forms of a type follow the one that is named here.
enum PackTag : uint8_t {
  kFixMap = 0x80,
  kFixArray = 0x90,
  kFixString = 0xa0,
  kNil = 0xc0,
  kFalse = 0xc2,
  kTrue = 0xc3,
  kFloat32 = 0xca,
  kFloat64 = 0xcb,
  kUint8 = 0xcc,
  kInt8 = 0xd0,
  kString8 = 0xd9,
  kArray16 = 0xdc,
  kMap16 = 0xde,
  kNegativeFixInt = 0xe0,
};

// Deeper tables become nil, which also ends cycles.
constexpr int kPackDepthMax = 16;

class MessagePacker {
 public:
  MessagePacker(lua_State* vm, std::string& out) : vm_(vm), out_(out) {}

  void Pack(int index, int depth) {
    const int type = lua_type(vm_, index);
    const std::string_view text = type == LUA_TSTRING ? StringAt(vm_, index) : "";
    Budget::Current().RequireMemory(2 * (out_.size() + text.size()));  // with the copy for Lua
    Charge(vm_, 8, text.size());
    if (type == LUA_TNUMBER) return PackNumber(lua_tonumber(vm_, index));
    if (type == LUA_TBOOLEAN) return Put(lua_toboolean(vm_, index) != 0 ? kTrue : kFalse);
    if (type == LUA_TTABLE && depth < kPackDepthMax) return PackTable(index, depth + 1);
    if (type != LUA_TSTRING) return Put(kNil);
    if (text.size() < 32) {
      Put(kFixString + text.size());
    } else {
      PutNarrowest(kString8, 1, text.size(), std::bit_width(text.size()));
    }
    out_.append(text);
  }

 private:
  void Put(uint8_t tag, uint64_t value = 0, size_t bytes = 0) {
    out_.push_back(static_cast<char>(tag));
    for (; bytes > 0; --bytes) out_.push_back(static_cast<char>(value >> (8 * (bytes - 1))));
  }

  void PutNarrowest(uint8_t tag, size_t bytes, uint64_t value, size_t bits) {
    for (; 8 * bytes < bits; bytes *= 2) ++tag;
    Put(tag, value, bytes);
  }

  void PackNumber(double number) {
    const int64_t integer = TruncateNumber(number);
    if (static_cast<double>(integer) == number) {
      const auto bits = static_cast<uint64_t>(integer);
      if (integer >= -32 && integer < 128) return Put(bits);
      if (integer > 0) return PutNarrowest(kUint8, 1, bits, std::bit_width(bits));
      return PutNarrowest(kInt8, 1, bits, std::bit_width(~bits) + 1);
    }
    const bool is_in_range = std::isinf(number) || std::abs(number) <= FLT_MAX;
    if (is_in_range && static_cast<float>(number) == number) {
      return Put(kFloat32, std::bit_cast<uint32_t>(static_cast<float>(number)), 4);
    }
    Put(kFloat64, std::bit_cast<uint64_t>(number), 8);
  }

  // Returns the number of keys, and whether they are exactly 1 to that number.
  std::pair<uint32_t, bool> CountKeys(int table) {
    uint32_t count = 0;
    double largest = 0;
    for (lua_pushnil(vm_); lua_next(vm_, table) != 0; lua_pop(vm_, 1)) {
      Charge(vm_, 4);
      const double key = lua_type(vm_, -2) == LUA_TNUMBER ? lua_tonumber(vm_, -2) : 0;
      largest = key >= 1 && key == std::floor(key) ? std::max(largest, key) : HUGE_VAL;
      ++count;
    }
    return {count, largest == count};
  }

  void PackTable(int table, int depth) {
    luaL_checkstack(vm_, 3, "too many values to pack");
    const auto [count, is_array] = CountKeys(table);
    if (count < 16) {
      Put((is_array ? kFixArray : kFixMap) + count);
    } else {
      PutNarrowest(is_array ? kArray16 : kMap16, 2, count, std::bit_width(count));
    }
    const int top = lua_gettop(vm_);
    if (is_array) {
      for (uint32_t i = 1; i <= count; ++i) {
        lua_rawgeti(vm_, table, i);
        Pack(top + 1, depth);
        lua_pop(vm_, 1);
      }
      return;
    }
    for (lua_pushnil(vm_); lua_next(vm_, table) != 0; lua_pop(vm_, 1)) {
      Pack(top + 1, depth);
      Pack(top + 2, depth);
    }
  }

  lua_State* vm_;
  std::string& out_;
};

class MessageUnpacker {
 public:
  MessageUnpacker(lua_State* vm, std::string_view input) : vm_(vm), rest_(input) {}

  size_t remaining() const { return rest_.size(); }

  void PushValue() {
    luaL_checkstack(vm_, 2, "too many values to unpack at once");
    const int tag = static_cast<int>(TakeInteger(1));
    if (tag < kFixMap) return lua_pushinteger(vm_, tag);
    if (tag < kFixArray) return PushMap(tag - kFixMap);
    if (tag < kFixString) return PushArray(tag - kFixArray);
    if (tag < kNil) return PushString(vm_, Take(tag - kFixString));
    if (tag == kNil) return lua_pushnil(vm_);
    if (tag == kFalse || tag == kTrue) return lua_pushboolean(vm_, tag == kTrue);
    if (tag >= kNegativeFixInt) return lua_pushinteger(vm_, tag - 256);
    if (tag >= kMap16) return PushMap(TakeInteger(2 << (tag - kMap16)));
    if (tag >= kArray16) return PushArray(TakeInteger(2 << (tag - kArray16)));
    if (tag >= kString8) return PushString(vm_, Take(TakeInteger(1 << (tag - kString8))));
    if (tag >= kFloat32 && tag < kInt8 + 4) return lua_pushnumber(vm_, TakeNumber(tag));
    luaL_error(vm_, "Bad data format in input.");
  }

 private:
  std::string_view Take(size_t bytes) {
    if (bytes > rest_.size()) luaL_error(vm_, "Missing bytes in input.");
    Charge(vm_, 6, bytes);
    return std::exchange(rest_, rest_.substr(bytes)).substr(0, bytes);
  }

  uint64_t TakeInteger(size_t bytes) {
    uint64_t value = 0;
    for (const unsigned char byte : Take(bytes)) value = value << 8 | byte;
    return value;
  }

  double TakeNumber(int tag) {
    if (tag == kFloat32) return std::bit_cast<float>(static_cast<uint32_t>(TakeInteger(4)));
    if (tag == kFloat64) return std::bit_cast<double>(TakeInteger(8));
    if (tag < kInt8) return static_cast<double>(TakeInteger(1 << (tag - kUint8)));
    const int bytes = 1 << (tag - kInt8);
    const int unused = 64 - 8 * bytes;
    return static_cast<double>(static_cast<int64_t>(TakeInteger(bytes) << unused) >> unused);
  }

  void PushArray(uint64_t count) {
    lua_newtable(vm_);
    for (uint64_t i = 1; i <= count; ++i) {
      PushValue();
      lua_rawseti(vm_, -2, static_cast<int>(i));
    }
  }

  void PushMap(uint64_t count) {
    lua_newtable(vm_);
    for (; count > 0; --count) {
      PushValue();
      PushValue();
      lua_rawset(vm_, -3);
    }
  }

  lua_State* vm_;
  std::string_view rest_;
};

int PackMessages(lua_State* vm) {
  const int count = lua_gettop(vm);
  luaL_argcheck(vm, count > 0, 0, "MessagePack pack needs input.");
  std::string& out = ContextOf(vm).buffer;
  out.clear();
  for (int i = 1; i <= count; ++i) MessagePacker(vm, out).Pack(i, 0);
  PushString(vm, out);
  return 1;
}

// Returns the next offset, or -1 at the end, and then the values. If both numbers are 0, it
// returns all values and no offset.
int UnpackMessages(lua_State* vm, int limit, int offset) {
  const std::string_view input = StringArgument(vm, 1);
  const int size = static_cast<int>(input.size());
  if (limit < 0 || offset < 0) {
    return luaL_error(vm, "Invalid request to unpack with offset of %d and limit of %d.", offset,
                      limit);
  }
  if (offset > size)
    return luaL_error(vm, "Start offset %d greater than input length %d.", offset, size);
  const bool wants_all = limit == 0 && offset == 0;
  MessageUnpacker unpacker(vm, input.substr(offset));
  int count = 0;
  for (; unpacker.remaining() > 0 && (wants_all || count < limit); ++count) unpacker.PushValue();
  if (wants_all) return count;
  const int remaining = static_cast<int>(unpacker.remaining());
  lua_pushinteger(vm, remaining == 0 ? -1 : size - remaining);
  lua_insert(vm, -count - 1);
  return count + 1;
}

int UnpackAll(lua_State* vm) { return UnpackMessages(vm, 0, 0); }
int UnpackOne(lua_State* vm) { return UnpackMessages(vm, 1, luaL_optint(vm, 2, 0)); }
int UnpackSome(lua_State* vm) {
  return UnpackMessages(vm, luaL_checkint(vm, 2), luaL_optint(vm, 3, 0));
}

}  // namespace

void OpenMessagePack(lua_State* vm, RunContext& context) {
  lua_newtable(vm);
  Define(vm,
         {{"pack", PackMessages},
          {"unpack", UnpackAll},
          {"unpack_one", UnpackOne},
          {"unpack_limit", UnpackSome}},
         &context);
  lua_setglobal(vm, "cmsgpack");
}

}  // namespace flotilla::server::lua
