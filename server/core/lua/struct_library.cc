// The library `struct`, with the sizes and the default byte order of x86-64.
#include <algorithm>
#include <bit>
#include <cstdint>
#include <optional>
#include <string_view>

#include "absl/strings/ascii.h"
#include "server/core/lua/budget.h"
#include "server/core/lua/libraries.h"

namespace flotilla::server::lua {

namespace {

struct StructField {
  bool IsString() const { return code == 'c' || code == 's'; }
  // How many bytes of a number are less significant than the one at this offset.
  size_t Significance(size_t offset) const { return is_big_endian ? size - 1 - offset : offset; }

  char code;
  size_t size;     // 0 if it depends on the value
  size_t padding;  // before it
  bool is_big_endian;
};

// Reads the format in the first argument.
class StructFormat {
 public:
  explicit StructFormat(lua_State* vm) : vm_(vm), next_(luaL_checkstring(vm, 1)) {}

  // `offset` is the end of the previous field.
  std::optional<StructField> Next(size_t offset) {
    while (*next_ != '\0') {
      Charge(vm_, 8);
      const char code = *next_++;
      if (code == '<' || code == '>') {
        is_big_endian_ = code == '>';
      } else if (code == '!') {
        alignment_ = TakeCount(8);
        if (!std::has_single_bit(alignment_))
          luaL_error(vm_, "alignment %d is not a power of 2", static_cast<int>(alignment_));
      } else if (code != ' ') {
        const size_t size = TakeSize(code);
        const size_t mask = code == 'c' || size == 0 ? 0 : std::min(size, alignment_) - 1;
        return StructField{code, size, (mask + 1 - (offset & mask)) & mask, is_big_endian_};
      }
    }
    return std::nullopt;
  }

 private:
  size_t TakeCount(size_t otherwise) {
    if (!absl::ascii_isdigit(*next_)) return otherwise;
    size_t count = 0;
    for (; absl::ascii_isdigit(*next_); ++next_) {
      Charge(vm_, 1);
      count = 10 * count + (*next_ - '0');
      if (count > INT32_MAX) luaL_error(vm_, "integral size overflow");
    }
    return count;
  }

  size_t TakeSize(char code) {
    if (code == 's') return 0;
    if (code == 'b' || code == 'B' || code == 'x') return 1;
    if (code == 'h' || code == 'H') return 2;
    if (code == 'f') return 4;
    if (code == 'l' || code == 'L' || code == 'T' || code == 'd') return 8;
    if (code == 'c') return TakeCount(1);
    if (code != 'i' && code != 'I')
      luaL_argerror(vm_, 1, lua_pushfstring(vm_, "invalid format option '%c'", code));
    const int size = static_cast<int>(TakeCount(4));
    if (size > 32) luaL_error(vm_, "integral size %d is larger than limit of 32", size);
    return size;
  }

  lua_State* vm_;
  const char* next_;
  bool is_big_endian_ = false;
  size_t alignment_ = 1;
};

uint64_t NumberToBits(char code, double number) {
  if (code == 'f') return std::bit_cast<uint32_t>(static_cast<float>(number));
  if (code == 'd') return std::bit_cast<uint64_t>(number);
  if (number >= 0x1p64) return 0;
  return number >= 0 ? static_cast<uint64_t>(number)
                     : static_cast<uint64_t>(TruncateNumber(number));
}

double ReadStructNumber(const StructField& field, std::string_view bytes) {
  uint64_t bits = 0;
  for (size_t i = 0; i < field.size; ++i) {
    const uint64_t byte = static_cast<unsigned char>(bytes[i]);
    if (field.Significance(i) < 8) bits |= byte << (8 * field.Significance(i));
  }
  if (field.code == 'f') return std::bit_cast<float>(static_cast<uint32_t>(bits));
  if (field.code == 'd') return std::bit_cast<double>(bits);
  if (absl::ascii_isupper(field.code)) return static_cast<double>(bits);
  const size_t unused = 64 - 8 * std::clamp<size_t>(field.size, 1, 8);
  return static_cast<double>(static_cast<int64_t>(bits << unused) >> unused);
}

// Returns the number of bytes added.
size_t PackField(lua_State* vm, const StructField& field, int argument, luaL_Buffer& out) {
  if (field.IsString()) {
    const std::string_view text = StringArgument(vm, argument);
    luaL_argcheck(vm, text.size() >= field.size, argument, "string too short");
    // Lua ends every string with the zero that 's' needs.
    const size_t size = field.size > 0 ? field.size : text.size() + (field.code == 's' ? 1 : 0);
    luaL_addlstring(&out, text.data(), size);
    return size;
  }
  const uint64_t bits =
      field.code == 'x' ? 0 : NumberToBits(field.code, luaL_checknumber(vm, argument));
  for (size_t i = 0; i < field.size; ++i) {
    luaL_addchar(&out, field.Significance(i) < 8 ? bits >> (8 * field.Significance(i)) : 0);
  }
  return field.size;
}

int PackStruct(lua_State* vm) {
  ChargeArguments(vm);
  StructFormat format(vm);
  lua_pushnil(vm);  // or a missing argument would be taken from the buffer's part of the stack
  luaL_Buffer out;
  luaL_buffinit(vm, &out);
  size_t offset = 0;
  int argument = 2;
  while (const std::optional<StructField> field = format.Next(offset)) {
    for (size_t i = 0; i < field->padding; ++i) luaL_addchar(&out, 0);
    offset += field->padding + PackField(vm, *field, argument, out);
    if (field->code != 'x') ++argument;
  }
  luaL_pushresult(&out);
  return 1;
}

// Returns the number of bytes read. The stack holds two arguments and the earlier fields.
size_t UnpackString(lua_State* vm, const StructField& field, std::string_view rest) {
  size_t size = field.size;
  if (field.code == 's') {
    size = rest.find('\0');
    if (size == std::string_view::npos) luaL_error(vm, "unfinished string in data");
  } else if (size == 0) {
    if (lua_gettop(vm) == 2 || lua_isnumber(vm, -1) == 0)
      luaL_error(vm, "format 'c0' needs a previous size");
    size = TruncateNumber(lua_tonumber(vm, -1));
    lua_pop(vm, 1);
    luaL_argcheck(vm, size <= rest.size(), 2, "data string too short");
  }
  Charge(vm, 0, size);
  PushString(vm, rest.substr(0, size));
  return field.code == 's' ? size + 1 : size;
}

int UnpackStruct(lua_State* vm) {
  StructFormat format(vm);
  const std::string_view data = StringArgument(vm, 2);
  const lua_Integer position = luaL_optinteger(vm, 3, 1);
  luaL_argcheck(vm, position > 0, 3, "offset must be 1 or greater");
  lua_settop(vm, 2);
  size_t offset = position - 1;
  while (const std::optional<StructField> field = format.Next(offset)) {
    offset += field->padding;
    luaL_argcheck(vm, offset + field->size <= data.size(), 2, "data string too short");
    luaL_checkstack(vm, 4, "too many results");
    if (field->IsString()) {
      offset += UnpackString(vm, *field, data.substr(offset));
    } else {
      if (field->code != 'x') lua_pushnumber(vm, ReadStructNumber(*field, data.substr(offset)));
      offset += field->size;
    }
  }
  lua_pushinteger(vm, offset + 1);
  return lua_gettop(vm) - 2;
}

int MeasureStruct(lua_State* vm) {
  StructFormat format(vm);
  size_t offset = 0;
  while (const std::optional<StructField> field = format.Next(offset)) {
    luaL_argcheck(vm, field->code != 's', 1, "option 's' has no fixed size");
    luaL_argcheck(vm, field->code != 'c' || field->size > 0, 1, "option 'c0' has no fixed size");
    offset += field->padding + field->size;
  }
  lua_pushinteger(vm, offset);
  return 1;
}

}  // namespace

void OpenStruct(lua_State* vm) {
  lua_newtable(vm);
  Define(vm, {{"pack", PackStruct}, {"unpack", UnpackStruct}, {"size", MeasureStruct}});
  lua_setglobal(vm, "struct");
}

}  // namespace flotilla::server::lua
