// What a following copy keeps in its target (docs/reference/copy.md). There it survives the loss of
// the source and of the copier's machine.
#ifndef FLOTILLA_CLI_COPY_COPY_STATE_H_
#define FLOTILLA_CLI_COPY_COPY_STATE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "cli/copy/copier.h"
#include "flotilla/kv_client.h"

namespace flotilla::cli::copy {

// A killed copier holds up its successor for at most this long.
inline constexpr Millis kCopyLockTtl{5000};
// The value of a request to finish, if it accepts that keys are left out.
inline constexpr const char* kAllowSkipped = "allow-skipped";

// They are always in database 0, because only that has locks.
struct StateKeys {
  explicit StateKeys(const std::string& prefix, uint32_t database = 0);

  std::string state;
  std::string lock;     // the copier holds it
  std::string request;  // `copy --finish` holds it while it waits
  // Deleting this empty key finishes the copy, which is possible even if the target is full.
  std::string unfinished;
};

struct CopyState {
  std::string source;
  Prefixes excluded;
  Checkpoint checkpoint;
  CountsByReason skipped;
  std::string error;  // why the copier's latest step failed
  // The latest request to finish for which all changes have arrived, by its token.
  uint64_t answered_request = 0;
  bool is_finished = false;  // not encoded: see StateKeys::unfinished
  // A random number for each run of a copier, and the count of its updates.
  uint64_t run = 0;
  uint64_t update = 0;
};

std::string EncodeState(const CopyState& state);
// kFailedPrecondition: the text is damaged, or from a later release.
absl::StatusOr<CopyState> DecodeState(const std::string& text);

// The four keys at one moment.
struct StoredCopy {
  std::optional<CopyState> state;
  uint64_t version = 0;  // of the state's key
  bool is_running = false;
  std::optional<Entry> request;
};
absl::StatusOr<StoredCopy> LoadCopy(KvClient& client, const StateKeys& keys);

}  // namespace flotilla::cli::copy

#endif  // FLOTILLA_CLI_COPY_COPY_STATE_H_
