// The client's errors: a canonical code, a stable reason for programs, the outcome of the write,
// and a message for people. The library never throws.
#ifndef FLOTILLA_CLIENT_INCLUDE_FLOTILLA_STATUS_H_
#define FLOTILLA_CLIENT_INCLUDE_FLOTILLA_STATUS_H_

#include <chrono>
#include <cstdint>
#include <iosfwd>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "flotilla/export.h"

namespace flotilla {
inline namespace client_v1 {

// The canonical codes of gRPC, with their numbers.
enum class StatusCode : int {
  kOk = 0,
  kCancelled = 1,
  kUnknown = 2,
  kInvalidArgument = 3,
  kDeadlineExceeded = 4,
  kNotFound = 5,
  kAlreadyExists = 6,
  kPermissionDenied = 7,
  kResourceExhausted = 8,
  kFailedPrecondition = 9,
  kAborted = 10,
  kOutOfRange = 11,
  kUnimplemented = 12,
  kInternal = 13,
  kUnavailable = 14,
  kDataLoss = 15,
  kUnauthenticated = 16,
};
// As in "NOT_FOUND".
FLOTILLA_EXPORT std::string_view ToString(StatusCode code);

// Whether a failed write took effect.
enum class Outcome : uint8_t {
  kNotApplied = 1,  // it has had no effect, and that is final; failed reads report this too
  kApplied = 2,     // it happened; only its answer was lost
  kUnknown = 3,     // it may have happened, or may still happen shortly, or a part of it has
};
// As in "NOT_APPLIED".
FLOTILLA_EXPORT std::string_view ToString(Outcome outcome);

// The reasons that programs check most often. The server may send others: see docs/api.md.
namespace reason {
inline constexpr std::string_view kKeyNotFound = "KEY_NOT_FOUND";
inline constexpr std::string_view kInvalidRequest = "INVALID_REQUEST";
inline constexpr std::string_view kNoLeader = "NO_LEADER";
inline constexpr std::string_view kOverloaded = "OVERLOADED";
inline constexpr std::string_view kDiskFull = "DISK_FULL";
inline constexpr std::string_view kNotANumber = "NOT_A_NUMBER";
inline constexpr std::string_view kSessionUnknown = "SESSION_UNKNOWN";
inline constexpr std::string_view kRateLimited = "RATE_LIMITED";
inline constexpr std::string_view kQuotaExceeded = "QUOTA_EXCEEDED";
inline constexpr std::string_view kLeaseNotFound = "LEASE_NOT_FOUND";
inline constexpr std::string_view kCompacted = "COMPACTED";
// Other transactions held the locks until the timeout. Nothing was applied.
inline constexpr std::string_view kTxnConflict = "TXN_CONFLICT";
// The snapshot of a scan is gone. Start the scan again.
inline constexpr std::string_view kSnapshotLost = "SNAPSHOT_LOST";
// Reasons that the client itself produces:
inline constexpr std::string_view kUnreachable = "UNREACHABLE";             // no node answered
inline constexpr std::string_view kClientClosed = "CLIENT_CLOSED";          // destroyed meanwhile
inline constexpr std::string_view kClientOverloaded = "CLIENT_OVERLOADED";  // max_pending_bytes
inline constexpr std::string_view kConflict = "CONFLICT";  // Update or Transact lost too many races
inline constexpr std::string_view kConditionFailed = "CONDITION_FAILED";  // of Tx::Require
// The client's TLS settings or port do not match the nodes'. The message says what to change.
inline constexpr std::string_view kHandshakeFailed = "HANDSHAKE_FAILED";
inline constexpr std::string_view kCancelled = "CANCELLED";   // the program ended a watch or wait
inline constexpr std::string_view kLeaseLost = "LEASE_LOST";  // no renewal succeeded in time
inline constexpr std::string_view kLockHeld = "LOCK_HELD";    // the wait for a lock has ended
inline constexpr std::string_view kLockLost = "LOCK_LOST";    // its key was deleted or overwritten
inline constexpr std::string_view kStale = "STALE";           // a mirror's lag is above max_lag
// The key of a lock exists, with neither a lease nor a TTL.
inline constexpr std::string_view kNotALock = "NOT_A_LOCK";
// This process was forked while a client was open, and so cannot use any.
inline constexpr std::string_view kForked = "FORKED";
}  // namespace reason

// Immutable and cheap to copy; an OK status allocates nothing. Const methods are thread-safe.
class [[nodiscard]] FLOTILLA_EXPORT Status {
 public:
  struct Fields {
    StatusCode code = StatusCode::kUnknown;
    std::string message;
    std::string reason;
    Outcome outcome = Outcome::kNotApplied;
    // How long to wait before trying again; 0 if the server gave no hint.
    std::chrono::milliseconds retry_after{0};
    // Further details as names and values, such as "attempts" and "endpoint".
    std::vector<std::pair<std::string, std::string>> details;
  };

  Status() noexcept = default;  // OK
  // A code of kOk makes an OK status and discards the other fields.
  explicit Status(Fields fields);
  Status(StatusCode code, std::string message, std::string_view reason = {});

  bool ok() const { return fields_ == nullptr; }
  StatusCode code() const { return ok() ? StatusCode::kOk : fields_->code; }
  const std::string& message() const { return fields().message; }
  const std::string& reason() const { return fields().reason; }
  // The outcome of a failed write; kApplied when ok().
  Outcome outcome() const { return ok() ? Outcome::kApplied : fields_->outcome; }
  std::chrono::milliseconds retry_after() const { return fields().retry_after; }
  const std::vector<std::pair<std::string, std::string>>& details() const {
    return fields().details;
  }

  // "OK", or "UNAVAILABLE: no node answered (reason=UNREACHABLE, outcome=NOT_APPLIED)".
  std::string ToString() const;

 private:
  const Fields& fields() const;

  // Shared, because it never changes; null: OK.
  std::shared_ptr<const Fields> fields_;
};
FLOTILLA_EXPORT std::ostream& operator<<(std::ostream& os, const Status& status);

inline bool IsNotFound(const Status& status) { return status.code() == StatusCode::kNotFound; }

namespace internal {
// Prints the error of a failed StatusOr whose value was accessed, and aborts.
[[noreturn]] FLOTILLA_EXPORT void AbortOnMissingValue(const Status& status);
}  // namespace internal

// A value or an error.
template <typename T>
class [[nodiscard]] StatusOr {
 public:
  using value_type = T;

  // Precondition: !status.ok().
  StatusOr(Status status) : status_(std::move(status)) {  // NOLINT(google-explicit-constructor)
    if (status_.ok()) internal::AbortOnMissingValue(status_);
  }
  StatusOr(T value) : value_(std::move(value)) {}  // NOLINT(google-explicit-constructor)

  bool ok() const { return value_.has_value(); }
  const Status& status() const& { return status_; }
  Status status() && { return std::move(status_); }

  // Precondition: ok(); aborts with the error otherwise.
  T& value() & {
    Require();
    return *value_;
  }
  const T& value() const& {
    Require();
    return *value_;
  }
  T&& value() && {
    Require();
    return *std::move(value_);
  }
  T& operator*() & { return value(); }
  const T& operator*() const& { return value(); }
  T&& operator*() && { return std::move(*this).value(); }
  T* operator->() { return &value(); }
  const T* operator->() const { return &value(); }

  template <typename U>
  T value_or(U&& otherwise) const& {
    return ok() ? *value_ : static_cast<T>(std::forward<U>(otherwise));
  }

 private:
  void Require() const {
    if (!ok()) internal::AbortOnMissingValue(status_);
  }

  // Invariant: status_.ok() == value_.has_value().
  Status status_;
  std::optional<T> value_;
};

}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_INCLUDE_FLOTILLA_STATUS_H_
