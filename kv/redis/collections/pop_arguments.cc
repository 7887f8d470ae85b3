#include "kv/redis/collections/pop_arguments.h"

#include <cmath>
#include <limits>
#include <utility>

#include "base/decimal.h"
#include "kv/redis/arguments.h"

namespace flotilla::kv::redis {

std::optional<Reply> CheckTimeout(const std::string& word) {
  const std::optional<long double> seconds = ParseFloat(word);
  if (!seconds.has_value()) return Error("ERR timeout is not a float or out of range");
  const long double ms = std::ceil(*seconds * 1000);
  // Redis reports an overflow in the same way.
  if (ms < 0 || ms > std::numeric_limits<int64_t>::max()) return kNegativeTimeout;
  return std::nullopt;
}

std::optional<Reply> ParseMultiPop(const Words& words, std::string_view front,
                                   std::string_view back, MultiPop& pop) {
  const bool has_timeout = words[0].starts_with('b');
  std::span<const std::string> rest = std::span(words).subspan(has_timeout ? 2 : 1);
  const int64_t keys = ParseDecimal(rest[0]).value_or(0);
  if (keys < 1) return kNoKeyCount;
  if (std::cmp_greater(keys, rest.size() - 2)) return kSyntaxError;
  pop.keys = rest.subspan(1, keys);
  rest = rest.subspan(1 + keys);
  pop.from_back = Is(rest[0], back);
  if (!pop.from_back && !Is(rest[0], front)) return kSyntaxError;
  if (rest.size() > 1) {
    if (rest.size() < 3 || !Is(rest[1], "count")) return kSyntaxError;
    const int64_t count = ParseDecimal(rest[2]).value_or(0);
    if (count < 1) return Error("ERR count should be greater than 0");
    if (rest.size() > 3) return kSyntaxError;
    pop.count = count;
  }
  return has_timeout ? CheckTimeout(words[1]) : std::nullopt;
}

}  // namespace flotilla::kv::redis
