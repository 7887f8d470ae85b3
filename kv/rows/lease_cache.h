// Copies of the lease rows that a state machine has written, so that a renewal reads nothing from
// the engine.
//
// The cache learns only from finished batches, whichever command has changed a row. It starts empty
// with each state machine, and a lease that it lacks is read from the engine.
#ifndef FLOTILLA_KV_ROWS_LEASE_CACHE_H_
#define FLOTILLA_KV_ROWS_LEASE_CACHE_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "base/limit.h"
#include "kv/rows/pending_rows.h"
#include "storage/engine.h"

namespace flotilla::kv {

class LeaseCache {
 public:
  // About 1.5 MiB. A full cache evicts nothing: leases are renewed in turn, so the least recently
  // used row is the next one to be read. Leases that end make room.
  FLOTILLA_LIMIT(size_t, kMaxRows, 14'000, 1);

  // The rows of the engine, read through the cache.
  class Rows final : public RowSource {
   public:
    Rows(const LeaseCache& cache, const storage::StateReader& state)
        : cache_(cache), state_(state) {}
    absl::StatusOr<std::optional<std::string>> Get(const std::string& key) const override;

   private:
    const LeaseCache& cache_;
    const storage::StateReader& state_;
  };

  // Whether the encoded command is a renewal that reads only a cached row.
  bool CoversRenewal(std::string_view command) const;
  // Call this with every batch that goes to the engine.
  void Update(const storage::WriteBatch& batch);

 private:
  absl::flat_hash_map<std::string, std::string> rows_;
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_ROWS_LEASE_CACHE_H_
