// Replaces the function with which Lua interns every string. Lua's own hashes at most 32 bytes of a
// string, so similar keys or JSON documents collide, and reading them takes quadratic time.
//
// Lua installs no headers for what this file uses. server/core/lua/CMakeLists.txt redirects the
// calls, and accepts only the version whose layouts these are.
#include <cstddef>
#include <cstdint>
#include <lua.hpp>
#include <new>
#include <string_view>

#include "base/crc32c.h"

namespace flotilla::server::lua {

// Lua's TString. The bytes and a final zero follow it.
struct InternedString {
  char* bytes() { return reinterpret_cast<char*>(this + 1); }

  InternedString* next;
  uint8_t type;
  uint8_t marks;
  uint8_t keyword;
  uint32_t hash;
  size_t size;
};
static_assert(sizeof(InternedString) == 24, "the layouts were checked for 64-bit machines");

// The beginning of Lua's global_State.
struct StringTable {
  InternedString** buckets;
  uint32_t strings;
  uint32_t bucket_count;  // a power of two
  lua_Alloc allocate;
  void* allocator;
  uint8_t current_white;
};

// The beginning of lua_State.
struct ThreadState {
  void* next;
  uint8_t type;
  uint8_t marks;
  uint8_t status;
  void* stack_top;
  void* stack_base;
  StringTable* table;
};

InternedString* Intern(ThreadState* vm, const char* data, size_t size) asm("__wrap_luaS_newlstr");
// Both raise a Lua error at the memory limit.
void* Reallocate(ThreadState* vm, void* block, size_t old_size, size_t size) asm("luaM_realloc_");
void ResizeStringTable(ThreadState* vm, int bucket_count) asm("luaS_resize");

namespace {

// The collector alternates between two marks for unvisited objects, and frees those with the older.
constexpr uint8_t kBothWhites = 0b11;
constexpr size_t kBytesHashedAsInRedis = 256;

// The hash decides the order of `pairs` and cjson.encode, so plausible table keys get the one that
// Redis computes. It takes a byte at a time, which would slow scripts that build long values.
uint32_t HashOf(std::string_view text) {
  if (text.size() > kBytesHashedAsInRedis) return Crc32c(text);
  auto hash = static_cast<uint32_t>(text.size());
  for (; !text.empty(); text.remove_suffix(1)) {
    hash ^= hash * 32 + hash / 4 + static_cast<uint8_t>(text.back());
  }
  return hash;
}

}  // namespace

InternedString* Intern(ThreadState* vm, const char* data, size_t size) {
  StringTable& table = *vm->table;
  const std::string_view text(data, size);
  const uint32_t hash = HashOf(text);
  const uint8_t white = table.current_white & kBothWhites;
  InternedString*& bucket = table.buckets[hash & (table.bucket_count - 1)];
  for (InternedString* known = bucket; known != nullptr; known = known->next) {
    if (known->hash != hash || std::string_view(known->bytes(), known->size) != text) continue;
    const bool awaits_sweep = (known->marks & (white ^ kBothWhites)) != 0;
    if (awaits_sweep) known->marks ^= kBothWhites;
    return known;
  }
  // An allocation never runs the collector, so the bucket stays where it is.
  void* const block = Reallocate(vm, nullptr, 0, sizeof(InternedString) + size + 1);
  auto* const added = new (block) InternedString{bucket, LUA_TSTRING, white, 0, hash, size};
  added->bytes()[text.copy(added->bytes(), size)] = '\0';
  bucket = added;
  // The memory limit keeps the count far from overflowing.
  if (++table.strings > table.bucket_count) {
    ResizeStringTable(vm, static_cast<int>(2 * table.bucket_count));
  }
  return added;
}

}  // namespace flotilla::server::lua
