// Attaches the next step for the user to an error. Errors with the same code can have different
// causes, and only the place that finds the cause knows what helps.
#ifndef FLOTILLA_BACKUP_HINT_H_
#define FLOTILLA_BACKUP_HINT_H_

#include <string>

#include "absl/status/status.h"
#include "absl/strings/cord.h"

namespace flotilla::backup {

inline constexpr const char* kHintPayload = "flotilla/hint";

// An OK status stays as it is.
inline absl::Status WithHint(absl::Status status, const std::string& hint) {
  status.SetPayload(kHintPayload, absl::Cord(hint));
  return status;
}

// Returns "" if the error has no hint.
inline std::string HintOf(const absl::Status& status) {
  return std::string(status.GetPayload(kHintPayload).value_or(absl::Cord()));
}

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_HINT_H_
