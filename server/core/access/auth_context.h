// The identity of the caller on one stream or connection. Its credentials are checked again
// whenever the policy changes, so a revocation reaches open streams.
#ifndef FLOTILLA_SERVER_CORE_ACCESS_AUTH_CONTEXT_H_
#define FLOTILLA_SERVER_CORE_ACCESS_AUTH_CONTEXT_H_

#include <memory>
#include <optional>
#include <string>

#include "absl/container/flat_hash_set.h"
#include "server/core/access/guard.h"
#include "server/core/codec/request_codec.h"

namespace flotilla::server {

// What a caller presents. A secret takes precedence over a certificate.
struct CallerCredentials {
  // Takes the value of an HTTP or gRPC "authorization" header.
  void TakeHeader(std::string_view header);
  std::string Host() const { return address.substr(0, address.rfind(':')); }

  std::string address;                // "host:port"
  std::string user;                   // may be empty if the secret is a token
  std::optional<std::string> secret;  // a password or a token
  std::string certified_user;
  WallTime certified_until;
};

// Lives on the node's executor, in a shared_ptr.
class AuthContext final : public SessionSeal, public std::enable_shared_from_this<AuthContext> {
 public:
  // Without a guard, everyone may do everything.
  AuthContext(Guard* guard, CallerCredentials credentials)
      : guard_(guard), credentials_(std::move(credentials)) {}
  ~AuthContext() override { ReleaseConnection(); }

  // Brings user() and refusal() up to date. `then` runs at once, unless a password must be hashed.
  void Identify(Task then);
  // Does the same without waiting. If a password must be hashed first, it returns false and sets a
  // temporary refusal.
  bool Check();

  // Empty if the caller is refused, or is unknown while access control is off.
  const std::string& user() const { return user_; }
  const node::Error& refusal() const { return refusal_; }
  const CallerCredentials& credentials() const { return credentials_; }
  // Whether the caller is accepted. Nobody is until a new node has read the cluster's users.
  bool is_logged_in() const {
    return refusal_.ok() && (guard_ == nullptr || guard_->knows_policy());
  }
  // Returns the refusal, unless the caller may see the status of the node and its cluster.
  node::Error RefuseStatus() const;
  // Returns the refusal, unless the caller may administer the cluster.
  node::Error RefuseAdministration();
  // Also refuses an administrator while this node may have missed a revocation.
  node::Error RefuseBackup();
  // Writes a change that the caller has asked for, and its result, to the audit log.
  void Audit(std::string_view event, std::string_view request, std::string_view result) const;

  // A shard's session tokens are easy to guess, and a session holds its user's answers. So a caller
  // gets them with a signature that holds for this user alone.
  std::string Seal(std::string_view token) const;
  absl::StatusOr<std::string_view> Unseal(const std::string& sealed) override;

 private:
  bool Authenticate();
  std::string PasswordHash() const;
  void Accept(const std::string& user, WallTime until);
  void Reject(const char* why);
  void RejectUnknown(const char* why);
  void RefuseUntilNextCheck(node::Error why);
  void ReleaseConnection();

  Guard* const guard_;
  const CallerCredentials credentials_;
  std::string user_;
  node::Error refusal_;
  // user_ and refusal_ are valid while Guard::adoptions has this value, and until this time.
  std::optional<uint64_t> checked_adoption_;
  WallTime until_ = WallTime::max();
  std::optional<std::string> tried_hash_;
  bool password_is_right_ = false;
  bool has_audited_unconfirmed_ = false;
  absl::flat_hash_set<std::string> verified_seals_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_ACCESS_AUTH_CONTEXT_H_
