// The bytes from which a load cuts its values.
#ifndef FLOTILLA_BENCH_LOAD_VALUE_POOL_H_
#define FLOTILLA_BENCH_LOAD_VALUE_POOL_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "base/random.h"

namespace flotilla::bench {

enum class ValueKind : uint8_t {
  kNoise,  // random bytes, so that no store wins by compressing them
  kJson,   // a stretch of JSON records, whose field names repeat and whose contents vary
};

// Thread-safe, given a Random per caller.
class ValuePool {
 public:
  ValuePool(ValueKind kind, size_t value_bytes);

  std::string Draw(Random& random) const;

 private:
  const size_t value_bytes_;
  std::string bytes_;
};

}  // namespace flotilla::bench

#endif  // FLOTILLA_BENCH_LOAD_VALUE_POOL_H_
