// Compares keys on both sides, and makes the target's equal to the source's as far as it may. It
// always reads the source's current state, so repeating it for a key is harmless.
#ifndef FLOTILLA_CLI_COPY_KEY_SYNC_H_
#define FLOTILLA_CLI_COPY_KEY_SYNC_H_

#include <cstdint>
#include <string>
#include <vector>

#include "cli/copy/store.h"
#include "kv/commands/limits.h"

namespace flotilla::cli::copy {

// A copy's TTL starts when its write arrives, so it ends a little late. These are the deviations
// that are left alone after a change, left alone in a scan, and not reported as differences.
inline constexpr Millis kChangeTolerance{10};
inline constexpr Millis kScanTolerance{1000};
inline constexpr Millis kReportTolerance{5000};

// What may be done to the target.
struct Allowed {
  bool create = false;
  bool overwrite = false;
  bool remove = false;
};

struct KeyResult {
  enum class Action : uint8_t { kNone, kWritten, kDeleted };
  enum class Severity : uint8_t {
    kMinor,     // expiry or XSETID can explain it, which a source need not report
    kMissing,   // the target lacks the key
    kConflict,  // the target has data that the source lacks
  };
  Action action = Action::kNone;
  std::string difference{};  // how the sides still differ, if they do
  Severity severity = Severity::kMinor;
  std::string skipped{};  // why the key cannot be copied in full, if it cannot
};

struct SyncedKeys {
  std::vector<KeyResult> results;
  absl::Status no_space;  // if it is an error, the target may have refused any of the writes
};

// The references outlive their users.
struct Sides {
  Source& source;
  Store& target;
  Writer& writer;
  const Clock& clock;
  kv::Limits limits{};  // the target's
};

class KeySync {
 public:
  KeySync(const Sides& sides, Allowed allowed) : sides_(sides), allowed_(allowed) {}

  // Handles some leading keys, at least one, and returns their results once the writes are durable.
  // Expiry times within `tolerance` count as equal.
  absl::StatusOr<SyncedKeys> Run(Keys keys, Millis tolerance);

 private:
  static constexpr size_t kMaxBatchKeys = 5000;

  absl::StatusOr<std::vector<KeyResult>> Start(Keys keys, Millis tolerance);
  absl::StatusOr<KeyResult> Sync(const std::string& key, Item wanted, const Item& found,
                                 Millis tolerance);
  // Returns "" if there is no difference. Makes `wanted` unsupported if it exceeds the limits.
  absl::StatusOr<std::string> Compare(const std::string& key, Item& wanted, const Item& found,
                                      Millis tolerance);
  bool IsValidKey(const std::string& key) const;

  const Sides sides_;
  const Allowed allowed_;
  // Shrinks after a failure, so that a slow or rate-limited target still makes progress.
  size_t batch_keys_ = kMaxBatchKeys;
};

}  // namespace flotilla::cli::copy

#endif  // FLOTILLA_CLI_COPY_KEY_SYNC_H_
