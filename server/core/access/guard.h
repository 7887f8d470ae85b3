// The guard holds this node's copy of the access policy and enforces it (decision 27). A request
// passes three checks:
//
//   AuthContext     who is the caller?            once per connection and policy
//   Gateway         is the user within limits?    UserQuota, for each operation
//   RequestRouter   may the user use these keys?  Authorize, here and again on the leader
#ifndef FLOTILLA_SERVER_CORE_ACCESS_GUARD_H_
#define FLOTILLA_SERVER_CORE_ACCESS_GUARD_H_

#include <atomic>
#include <map>
#include <string>
#include <utility>

#include "base/logger.h"
#include "server/core/access/password_checker.h"
#include "server/core/access/user_quota.h"

namespace flotilla::server {

// Lives on the node's executor.
class Guard final : public node::Authorizer {
 public:
  // `audit` gets changes at the level info, and refusals as warnings. A policy that has not been
  // confirmed for `max_age` is too old to serve keys by.
  Guard(const Clock& clock, Executor& executor, BackgroundPool& hashing, Logger& audit,
        Duration max_age, SecretOptions secrets = {})
      : clock_(clock),
        audit_(audit),
        max_age_(max_age),
        passwords_(executor, hashing, std::move(secrets)) {}

  // Replaces the policy.
  void Adopt(Policy policy);
  // Records that the policy was the cluster's newest at `when`.
  void Confirm(MonoTime when) {
    confirmed_ = when;
    is_rolled_back_ = false;
  }
  // Records that the cluster stores an older policy than this one, as it may after a recovery.
  void NoteRollback() { is_rolled_back_ = true; }
  bool is_rolled_back() const { return is_rolled_back_; }

  const Policy& policy() const { return policy_; }
  bool knows_policy() const { return adoptions_ > 0; }
  // Whether the policy is recent enough to serve keys by.
  bool IsCertain() const;
  // kUnavailable unless IsCertain().
  absl::Status CheckCertain() const;
  // Counts the calls of Adopt. The policy's revision cannot serve to detect a change, because it
  // may repeat after a recovery of the policy's shard.
  uint64_t adoptions() const { return adoptions_; }
  // Whether access control is on. Thread-safe.
  bool is_enabled() const { return is_enabled_; }
  // Whether access control is known to be off. Thread-safe.
  bool is_open() const { return is_open_; }

  // kPermissionDenied, or kUnavailable if a retry may succeed.
  absl::Status Authorize(std::string_view principal, node::Action action,
                         const node::KeyRange& range) override;
  bool AllowsAllKeys(std::string_view principal) override;
  // Goes by the last known policy, however old, and writes nothing to the audit log.
  bool Allows(std::string_view principal, node::Action action, const std::string& key,
              uint32_t database) const;

  // The reference stays valid, even if the user is removed.
  UserQuota& QuotaOf(const std::string& user) { return quotas_[user]; }
  // Returns null unless the user's requests are limited.
  UserQuota* LimitedQuotaOf(const std::string& user);

  const Clock& clock() const { return clock_; }
  Logger& audit() { return audit_; }
  PasswordChecker& passwords() { return passwords_; }
  const RandomSource& random() const { return passwords_.secrets().random; }

 private:
  const Clock& clock_;
  Logger& audit_;
  const Duration max_age_;
  PasswordChecker passwords_;
  Policy policy_;
  uint64_t adoptions_ = 0;
  MonoTime confirmed_ = MonoTime::min();
  bool is_rolled_back_ = false;
  std::atomic<bool> is_enabled_ = false;
  std::atomic<bool> is_open_ = false;
  std::map<std::string, UserQuota> quotas_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_ACCESS_GUARD_H_
