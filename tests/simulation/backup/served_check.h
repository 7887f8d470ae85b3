// Checks a restored or recovered cluster as its clients would.
#ifndef FLOTILLA_TESTS_SIMULATION_BACKUP_SERVED_CHECK_H_
#define FLOTILLA_TESTS_SIMULATION_BACKUP_SERVED_CHECK_H_

#include <functional>
#include <optional>
#include <string>

#include "tests/simulation/backup/faulty_cluster.h"
#include "tests/simulation/backup/write_ledger.h"

namespace flotilla::simulation {

// Returns nullopt if there is no answer, or if the key is about to expire.
std::optional<FoundKey> ReadServedKey(FaultyCluster& cluster, const std::string& key);

// Reads every key and judges it by its bounds. It then repeats each counter's last write, which
// must get its original answer, and writes every key, which must get a version above all before.
void CheckServedKeys(FaultyCluster& cluster, WriteLedger& ledger,
                     const std::function<CopyBounds(const std::string& key)>& bounds_of);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_BACKUP_SERVED_CHECK_H_
