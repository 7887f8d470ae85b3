// What make scale-test does to the data of a cluster. Keys and values follow from their numbers, so
// any later run can check them. Keys arrive in scattered order, and values are random bytes.
#ifndef FLOTILLA_BENCH_LOAD_SCALE_LOAD_H_
#define FLOTILLA_BENCH_LOAD_SCALE_LOAD_H_

#include <cstdint>
#include <string>

#include "flotilla/client.h"

namespace flotilla::bench {

struct ScaleOptions {
  std::string step;  // fill, read, delete-half or verify
  uint64_t keys = 0;
  int callers = 0;
  uint64_t every = 1;
  bool half_deleted = false;
};

// Prints lines of JSON: the progress once a second, and then the result.
Status RunScaleLoad(Client& client, const ScaleOptions& options);

}  // namespace flotilla::bench

#endif  // FLOTILLA_BENCH_LOAD_SCALE_LOAD_H_
