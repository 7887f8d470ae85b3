#include "cli/io/next_step.h"

#include <utility>

namespace flotilla::cli {

namespace {

constexpr std::string_view kSeeSizeLimits = "docs/limitations.md lists the size limits";
constexpr std::string_view kSeeHealth = "flotilla cluster health shows what is wrong";
constexpr std::string_view kRaiseTimeout =
    "check flotilla cluster health, or use a longer --timeout";

constexpr std::pair<std::string_view, std::string_view> kStepsByReason[] = {
    {reason::kKeyNotFound, "flotilla scan PREFIX shows which keys there are"},
    {reason::kUnreachable, "check --endpoints (or FLOTILLA_ENDPOINTS) and that the nodes run"},
    {reason::kNoLeader, "flotilla cluster health; a majority of the shard's nodes must be up"},
    {reason::kDiskFull, "delete keys or free disk space on the nodes; writes then resume"},
    {reason::kRateLimited, "send requests more slowly; flotilla user list shows your limits"},
    {reason::kQuotaExceeded, "free what the message names; flotilla user list shows your quotas"},
    {reason::kNotANumber, "flotilla get shows the value"},
    {reason::kConflict, "try again when fewer writers change the key; incr never conflicts"},
    {reason::kLeaseNotFound, "an ended lease never returns; flotilla lease grant makes a new one"},
    {reason::kLeaseLost, "check flotilla cluster health, or grant the lease a longer --ttl"},
    {reason::kLockHeld, "use a longer --wait; flotilla locks shows the holders and who waits"},
    {reason::kNotALock, "give the lock a key of its own, or remove this one with flotilla del"},
    {reason::kCompacted, "add --initial to list the keys again, or start without the cursor file"},
    {reason::kTxnConflict, "try again when fewer transactions use these keys, or raise --timeout"},
    {reason::kSnapshotLost,
     "run the command again, without --page-token, and keep reading its output"},
    {"NUMBER_OVERFLOW", "flotilla get shows the value"},
    {"VALUE_TOO_LARGE", kSeeSizeLimits},
    {"UNSUPPORTED", "flotilla cluster upgrade --check shows the nodes' versions"},
    {"NOT_READY", "flotilla cluster health shows what the nodes are waiting for"},
    {"REPLICA_FAILED", "flotilla cluster health names the replica; see docs/disk-failures.md"},
};

// INVALID_REQUEST has many causes, and only the message tells them apart.
constexpr std::pair<std::string_view, std::string_view> kStepsByInvalidPart[] = {
    {R"(without "else")",
     R"(leave out "else" and --current; flotilla locate KEY... shows each key's slot)"},
    {R"(cannot have "else")", R"(leave out "else" and --current)"},
    {"must share a slot", "flotilla locate KEY... shows the slot of each key"},
    {"Redis hash", "use the commands for its type on the Redis port, or delete the key first"},
    {"page token", "use the same range and order as the scan that printed the token"},
    {"cluster version", "flotilla cluster upgrade --check shows the nodes' versions"},
    {"is too large", kSeeSizeLimits},
    {"a call carries at most", kSeeSizeLimits},
    {"a batch of gets", kSeeSizeLimits},
    {"max-value-size", kSeeSizeLimits},
};

bool Mentions(const Status& status, std::string_view words) {
  return status.message().find(words) != std::string::npos;
}

std::string_view StepForCode(const Status& status) {
  switch (status.code()) {
    case StatusCode::kUnavailable:
    case StatusCode::kDeadlineExceeded:
      return kRaiseTimeout;
    case StatusCode::kResourceExhausted:
      return "try again when the cluster is less busy";
    case StatusCode::kUnauthenticated:
      return "log in with --user and a password or certificate, or with a token; see "
             "docs/security.md";
    case StatusCode::kPermissionDenied:
      return "flotilla auth status shows who you are; an administrator can grant you a role";
    case StatusCode::kUnimplemented:
      return "check that --endpoints names the client port, and that the nodes run this release";
    case StatusCode::kInternal:
      // Server errors carry a reason, so an error without one is local.
      return status.reason().empty()
                 ? "check the file, pipe or disk that this command reads or writes"
                 : "the nodes' logs say more; flotilla debug bundle collects them";
    default:
      return kSeeHealth;
  }
}

std::string StepForCause(const Status& status, std::string_view command) {
  if (const std::string_view step = NextStepForConnection(status); !step.empty()) {
    return std::string(step);
  }
  if (status.reason() == "NOT_READY" && Mentions(status, "being restored")) {
    return "wait for flotilla backup restore to finish, or repeat it if it was interrupted";
  }
  if (status.reason() == reason::kTxnConflict && Mentions(status, "cannot finish")) {
    return "flotilla cluster health names the shard; the key is unlocked once that shard is back";
  }
  for (const auto& [why, step] : kStepsByReason) {
    if (status.reason() == why) return std::string(step);
  }
  const bool is_invalid =
      status.code() == StatusCode::kInvalidArgument || status.reason() == reason::kInvalidRequest;
  for (const auto& [words, step] : kStepsByInvalidPart) {
    if (is_invalid && Mentions(status, words)) return std::string(step);
  }
  if (status.code() != StatusCode::kInvalidArgument) return std::string(StepForCode(status));
  return command.empty() ? "flotilla --help" : "flotilla " + std::string(command) + " --help";
}

}  // namespace

std::string NextStepFor(const Status& status, std::string_view command) {
  std::string step = StepForCause(status, command);
  if (status.outcome() != Outcome::kUnknown) return step;
  return "check whether the change was applied before you repeat it; " + step;
}

std::string_view NextStepForConnection(const Status& status) {
  if (status.code() == StatusCode::kInvalidArgument) {
    if (status.message().starts_with("endpoint")) {
      return "set --endpoints (or FLOTILLA_ENDPOINTS) to HOST:PORT, with commas between nodes";
    }
    if (!status.message().starts_with("credentials: ")) return "";
    if (Mentions(status, "needs a password")) {
      return "check --certs, give --password-file or FLOTILLA_PASSWORD, or run on a terminal to be "
             "prompted";
    }
    return "flotilla --help lists the options for credentials; see docs/security.md";
  }
  if (status.code() == StatusCode::kUnauthenticated && Mentions(status, "asks for a password")) {
    return "add --user NAME (or FLOTILLA_USER), or give a token; without --user, --certs only "
           "verifies the nodes and sends no certificate";
  }
  const bool is_unserved =
      status.code() == StatusCode::kUnavailable || status.code() == StatusCode::kUnimplemented;
  if (is_unserved && Mentions(status, "is not a node's client port")) {
    return "set --endpoints (or FLOTILLA_ENDPOINTS) to the node's client port, as in HOST:6170";
  }
  if (ReportsDifferentCluster(status.message())) {
    return "check --endpoints; if the cluster was replaced, run the command again from the start";
  }
  // The client reports UNREACHABLE as long as it cannot be sure that its own settings are wrong.
  const bool suspects_tls = status.reason() == reason::kUnreachable &&
                            (Mentions(status, "TLS") || Mentions(status, "certificate"));
  if (status.reason() == reason::kHandshakeFailed || suspects_tls) {
    return "check --certs and --endpoints; see docs/troubleshooting.md#tls-and-login";
  }
  return "";
}

bool ReportsDifferentCluster(std::string_view message) {
  return message.find("belongs to a different cluster") != std::string_view::npos;
}

}  // namespace flotilla::cli
