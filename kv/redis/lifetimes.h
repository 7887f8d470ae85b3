// Turns the times that commands name into lifetimes.
#ifndef FLOTILLA_KV_REDIS_LIFETIMES_H_
#define FLOTILLA_KV_REDIS_LIFETIMES_H_

#include <cstdint>
#include <optional>

#include "base/decimal.h"
#include "kv/redis/commands.h"

namespace flotilla::kv::redis {

struct TimeUnit {
  int64_t ms = 1;
  bool is_absolute = false;
};

// Returns nullopt on overflow. A time in the past leaves 0 milliseconds.
inline std::optional<Lifetime> LifetimeOf(int64_t time, TimeUnit unit, const Store& store) {
  if (__builtin_mul_overflow(time, unit.ms, &time)) return std::nullopt;
  const int64_t now = store.unix_ms();
  const std::optional<int64_t> end = AddExactly(time, unit.is_absolute ? 0 : now);
  if (!end.has_value()) return std::nullopt;
  return Lifetime{.left_ms = *end > now ? *end - now : 0, .end_unix_ms = *end};
}

inline Reply InvalidExpireTime(const Request& request) {
  return Error("ERR invalid expire time in '" + request.name() + "' command");
}

// Deletes the request's key instead if its new lifetime is over already.
inline void WriteWithLifetime(const Request& request, Item& item,
                              std::optional<Lifetime> lifetime) {
  if (lifetime.has_value() && lifetime->left_ms == 0) return request.store.Erase(request.key(), 0);
  item.lifetime = lifetime;
  request.store.Write(request.key(), item);
}

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_LIFETIMES_H_
