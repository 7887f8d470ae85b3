// Divides the process's file descriptors. Connections take the lowest numbers and files the ones
// above. So each keeps its share, and a new connection's number shows how many are open.
#ifndef FLOTILLA_SERVER_PROCESS_DESCRIPTOR_BUDGET_H_
#define FLOTILLA_SERVER_PROCESS_DESCRIPTOR_BUDGET_H_

#include <cstdint>
#include <optional>

#include "base/logger.h"
#include "server/process/failure.h"

namespace flotilla::server {

struct DescriptorBudget {
  // Each listener accepts a connection only if its descriptor is below that listener's number. A
  // flood of clients thus leaves room for peers, and both leave room for HTTP probes.
  int clients = 0;
  int peers = 0;
  int http = 0;
  // Redis clients stop below `clients`, so that the command-line tool still gets in. Between these
  // two numbers, a connection stays only until it has been told that there are too many.
  int redis_served = 0;
  int redis = 0;
  // About how many clients fit below their number, beside the process's own descriptors.
  uint64_t connections = 0;
  // Files use descriptors from this number on: `tables` for the tables of all shards, the rest for
  // other files.
  int files_from = 0;
  uint64_t tables = 0;
};

// A node refuses to start with fewer: the log, one engine and the peers need this many.
inline constexpr uint64_t kLeastDescriptors = 256;

// Returns the limit at which connections and files all get their full share.
uint64_t WantedDescriptors(uint64_t max_connections);
// Divides `limit`, which must be at least kLeastDescriptors.
DescriptorBudget ShareDescriptors(uint64_t limit, uint64_t max_connections);

// Raises the limit as far as allowed, divides it and logs the result. If the limit is too low to
// start, returns nullopt and sets `failure`.
std::optional<DescriptorBudget> TakeDescriptors(uint64_t max_connections, Logger& logger,
                                                Failure* failure);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_PROCESS_DESCRIPTOR_BUDGET_H_
