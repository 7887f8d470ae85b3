// Who may have how many of the process's file descriptors. Connections take the lowest numbers,
// files those above: so neither can take what the other was promised, and the number of a new
// connection says how many there are.
#ifndef FLOTILLA_SERVER_PROCESS_DESCRIPTOR_BUDGET_H_
#define FLOTILLA_SERVER_PROCESS_DESCRIPTOR_BUDGET_H_

#include <cstdint>
#include <optional>

#include "base/logger.h"
#include "server/process/failure.h"

namespace flotilla::server {

struct DescriptorBudget {
  // Connections get in while their descriptor is below this number. Clients in a flood never lock
  // peers out, nor do both together whoever asks how the node is.
  int clients = 0;
  int peers = 0;
  int http = 0;
  // Files are opened from here on: `tables` of all shards, and what else is written and read.
  int files_from = 0;
  uint64_t tables = 0;
};

// With fewer a node does not start: they would not even do for the log, one engine and the peers.
inline constexpr uint64_t kLeastDescriptors = 256;

// The limit that gives everybody all that they could use.
uint64_t WantedDescriptors(uint64_t max_connections);
// Shares `limit`, at least kLeastDescriptors.
DescriptorBudget ShareDescriptors(uint64_t limit, uint64_t max_connections);

// Raises the limit as far as the process may, and shares it; says in the log what came of it. When
// it is too low to start with, returns nothing and says so in `failure`.
std::optional<DescriptorBudget> TakeDescriptors(uint64_t max_connections, Logger& logger,
                                                Failure* failure);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_PROCESS_DESCRIPTOR_BUDGET_H_
