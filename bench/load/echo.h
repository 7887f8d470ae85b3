// A bare echo on gRPC streams. No store that is called through gRPC can answer faster.
#ifndef FLOTILLA_BENCH_LOAD_ECHO_H_
#define FLOTILLA_BENCH_LOAD_ECHO_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "bench/load/store.h"

namespace flotilla::bench {

// Prints a line once it listens, and then serves until the process ends.
absl::Status ServeEcho(const std::string& endpoint);

// Sends each operation's key and value to the next of the servers.
std::unique_ptr<Store> NewEchoStore(const std::vector<std::string>& endpoints);

}  // namespace flotilla::bench

#endif  // FLOTILLA_BENCH_LOAD_ECHO_H_
