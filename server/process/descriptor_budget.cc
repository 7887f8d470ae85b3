#include "server/process/descriptor_budget.h"

#include <algorithm>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/status_macros.h"
#include "server/process/process_stats.h"

namespace flotilla::server {
namespace {

// Standard streams, listeners, gRPC's own.
constexpr uint64_t kOwn = 128;
// These come on top of the clients' share.
constexpr uint64_t kForPeers = 512;
constexpr uint64_t kForHttp = 1024;
// Redis clients leave this much of the clients' share alone.
constexpr uint64_t kForOperators = 128;
// All tables of 64 shards of 1 GB, and what else is open: the log, tables that are being written,
// snapshots under way.
constexpr uint64_t kForFiles = 18 << 10;

uint64_t WantedForConnections(uint64_t max_connections) {
  return kOwn + max_connections + kForPeers + kForHttp;
}

}  // namespace

uint64_t WantedDescriptors(uint64_t max_connections) {
  return WantedForConnections(max_connections) + kForFiles;
}

DescriptorBudget ShareDescriptors(uint64_t limit, uint64_t max_connections) {
  FLOTILLA_CHECK_GE(limit, kLeastDescriptors);
  // Connections and files get half each; what one side does not need goes to the other.
  const uint64_t wanted = std::min<uint64_t>(WantedForConnections(max_connections), 1 << 30);
  const uint64_t low = std::min(wanted, limit - std::min(limit / 2, kForFiles));
  const uint64_t files = std::min(limit - low, kForFiles);
  DescriptorBudget budget;
  budget.files_from = budget.http = static_cast<int>(low);
  const uint64_t clients =
      std::min(kOwn + max_connections, low - std::min(low / 4, kForPeers + kForHttp));
  budget.clients = static_cast<int>(clients);
  const uint64_t for_operators = std::min(clients / 8, kForOperators);
  budget.redis_served = static_cast<int>(clients - for_operators);
  budget.redis = static_cast<int>(clients - for_operators + for_operators / 4);
  // With a low limit, the process takes far less than its allowance.
  budget.connections = std::min(max_connections, clients - std::min(kOwn, clients / 2));
  budget.peers = static_cast<int>(std::min(clients + kForPeers, low - std::min(low / 8, kForHttp)));
  budget.tables = files - files / 8;
  return budget;
}

std::optional<DescriptorBudget> TakeDescriptors(uint64_t max_connections, Logger& logger,
                                                Failure* failure) {
  constexpr std::string_view kRemedy = "ulimit -n 65536, or LimitNOFILE=65536 of the service";
  const uint64_t limit = RaiseDescriptorLimit();
  if (limit < kLeastDescriptors) {
    *failure = {.code = ExitCode::kLimits,
                .what = "too few file descriptors",
                .why = absl::StrCat("the limit is ", limit, ", at least ", kLeastDescriptors,
                                    " are needed"),
                .remedy = absl::StrCat("raise it: ", AbslView(kRemedy))};
    return std::nullopt;
  }
  const DescriptorBudget budget = ShareDescriptors(limit, max_connections);
  logger.Info("open_files",
              {{"limit", limit}, {"connections", budget.connections}, {"tables", budget.tables}});
  const uint64_t wanted = WantedDescriptors(max_connections);
  if (limit < wanted) {
    logger.Warning("few_open_files", {{"limit", limit}, {"wanted", wanted}, {"try", kRemedy}});
  }
  return budget;
}

}  // namespace flotilla::server
