// Stores that are reached by one unary gRPC call for each operation.
#ifndef FLOTILLA_BENCH_LOAD_UNARY_STORES_H_
#define FLOTILLA_BENCH_LOAD_UNARY_STORES_H_

#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "bench/load/store.h"

namespace flotilla::bench {

struct UnaryOptions {
  std::vector<std::string> endpoints;
  int connections = 16;
  Duration timeout{0};  // of a call; zero: none
};

std::unique_ptr<Store> NewEtcdStore(const UnaryOptions& options);
// Flotilla as other languages use it: without sessions or the shard map. It takes puts and gets.
std::unique_ptr<Store> NewUnaryFlotillaStore(const UnaryOptions& options);

}  // namespace flotilla::bench

#endif  // FLOTILLA_BENCH_LOAD_UNARY_STORES_H_
