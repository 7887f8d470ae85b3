// Compares the keys of a kept replica with those that the cluster serves in the same slots.
#ifndef FLOTILLA_CLI_BACKUP_KEPT_DIFF_H_
#define FLOTILLA_CLI_BACKUP_KEPT_DIFF_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "backup/rebuilt_shard.h"
#include "cli/io/database_clients.h"

namespace flotilla::cli {

// `difference` is "only_kept", "only_served" or "different", and empty for an equal key.
using KeyCompared =
    absl::FunctionRef<void(uint32_t database, std::string_view key, std::string_view difference)>;

// Leaves out the keys of leases, and those that have expired by `now_ms`.
absl::Status CompareWithCluster(const backup::RebuiltShard& kept, DatabaseClients& clients,
                                const std::string& prefix, uint64_t now_ms, KeyCompared compared);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_BACKUP_KEPT_DIFF_H_
