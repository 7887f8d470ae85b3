// What each operation does to the data rows, and what it answers. Versions are given out here: one
// per row written or deleted, in apply order.
#ifndef FLOTILLA_KV_APPLY_DATA_OPERATIONS_H_
#define FLOTILLA_KV_APPLY_DATA_OPERATIONS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/command.h"
#include "kv/result.h"
#include "kv/rows/command_scope.h"
#include "kv/rows/key_rows.h"
#include "sharding/shard_descriptor.h"
#include "storage/engine.h"

namespace flotilla::kv {

// Runs operations that were validated and whose slot the shard owns. An error is a damaged engine;
// what a client may hear of is a ResultCode. One for a command; cheap.
class DataOperations {
 public:
  explicit DataOperations(const CommandScope& scope)
      : scope_(scope), keys_(scope.rows, scope.expiry, scope.budget) {}

  absl::StatusOr<CommandResult> operator()(const Put& put);
  absl::StatusOr<CommandResult> operator()(const Delete& del);
  absl::StatusOr<CommandResult> operator()(const CompareAndSwap& cas);
  absl::StatusOr<CommandResult> operator()(const Increment& increment);
  absl::StatusOr<CommandResult> operator()(const Append& append);
  absl::StatusOr<CommandResult> operator()(const Batch& batch);
  absl::StatusOr<CommandResult> operator()(const Txn& txn);

  // Skips what `arc` does not own.
  absl::StatusOr<CommandResult> Run(const DeleteRange& range, const sharding::Arc& arc);

 private:
  // A row that was found, and has yet to expire.
  struct Found {
    uint64_t version = 0;
    uint64_t created_version = 0;
    std::string value;
    Expiry expiry;
    bool is_hash = false;  // its value counts as empty
  };

  absl::StatusOr<std::optional<Found>> Find(std::string_view key) const;
  // Find, at the expense of the entry's budget.
  absl::StatusOr<std::optional<Found>> FindAndPay(std::string_view key) const;
  absl::StatusOr<bool> Holds(const Condition& condition) const;
  // Writes the row with a new version. `before` is the row that it replaces.
  absl::StatusOr<CommandResult> Write(std::string_view key, std::string_view value,
                                      const std::optional<Found>& before, Expiry expiry);
  // All of them, or none and the first failure.
  absl::StatusOr<CommandResult> RunAll(const std::vector<SimpleOperation>& operations);

  const CommandScope scope_;
  KeyRows keys_;
  // Of the values that this command found and deleted, or made longer.
  uint64_t deleted_bytes_ = 0;
  uint64_t lengthened_bytes_ = 0;
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_APPLY_DATA_OPERATIONS_H_
