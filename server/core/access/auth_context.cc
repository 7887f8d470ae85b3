#include "server/core/access/auth_context.h"

#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "base/limit.h"
#include "base/sha256.h"
#include "base/status_macros.h"
#include "node/api/errors.h"
#include "server/core/access/secrets.h"

namespace flotilla::server {

namespace {

constexpr char kSealMark = 'Z';
constexpr size_t kSignatureBytes = 16;
FLOTILLA_LIMIT(size_t, kVerifiedSealsMax, 4096, 1);
constexpr size_t kSecretBytesMax = 1024;
constexpr size_t kNameBytesMax = 64;
// All failures read alike, so that they do not tell which users exist.
constexpr const char* kWrong = "the user, password or token is wrong, expired or revoked";

}  // namespace

void CallerCredentials::TakeHeader(std::string_view header) {
  if (header.empty()) return;
  const std::string_view value = header.substr(header.rfind(' ') + 1);
  secret = absl::StartsWithIgnoreCase(AbslView(header), "bearer ") ? value : "";
  std::string both;
  if (!absl::StartsWithIgnoreCase(AbslView(header), "basic ") ||
      !absl::Base64Unescape(AbslView(value), &both)) {
    return;
  }
  const size_t colon = both.find(':');
  if (colon == std::string::npos) return;
  user = both.substr(0, colon);
  secret = both.substr(colon + 1);
}

void AuthContext::Identify(Task then) {
  if (Check()) return then();
  const std::string hash = PasswordHash();
  guard_->passwords().Check({credentials_.Host(), credentials_.user, *credentials_.secret, hash},
                            [self = shared_from_this(), hash,
                             then = std::move(then)](PasswordChecker::Verdict verdict) mutable {
                              if (verdict == PasswordChecker::Verdict::kBusy) return then();
                              self->tried_hash_ = hash;
                              self->password_is_right_ =
                                  verdict == PasswordChecker::Verdict::kRight;
                              self->Identify(std::move(then));
                            });
}

bool AuthContext::Check() {
  if (guard_ == nullptr) return true;
  const bool has_ended = until_ != WallTime::max() && guard_->clock().WallNow() >= until_;
  if (checked_adoption_ == guard_->adoptions() && !has_ended) return true;
  checked_adoption_ = guard_->adoptions();
  until_ = WallTime::max();
  refusal_ = {};
  verified_seals_.clear();
  ReleaseConnection();
  return !guard_->policy().has_users() || Authenticate();
}

bool AuthContext::Authenticate() {
  const Policy& policy = guard_->policy();
  if (!credentials_.secret.has_value()) {
    if (credentials_.certified_user.empty()) {
      Reject(
          "this cluster asks for a password, a token or a user's certificate, and the client sent "
          "none");
    } else {
      Accept(credentials_.certified_user, credentials_.certified_until);
    }
    return true;
  }
  const std::string& secret = *credentials_.secret;
  const auto token =
      secret.starts_with(kTokenPrefix) ? policy.tokens.find(Sha256(secret)) : policy.tokens.end();
  const bool may_be_password = !credentials_.user.empty() &&
                               credentials_.user.size() <= kNameBytesMax &&
                               secret.size() <= kSecretBytesMax;
  if (token != policy.tokens.end() &&
      (credentials_.user.empty() || credentials_.user == token->second.user)) {
    Accept(token->second.user, token->second.end);
  } else if (may_be_password && tried_hash_ != PasswordHash()) {
    RefuseUntilNextCheck(node::Overloaded("too many passwords wait to be checked"));
    return false;
  } else if (password_is_right_) {
    Accept(credentials_.user, WallTime::max());
  } else {
    RejectUnknown(kWrong);
  }
  return true;
}

std::string AuthContext::PasswordHash() const {
  const Account* const account = guard_->policy().Find(credentials_.user);
  return account == nullptr ? "" : account->password_hash;
}

void AuthContext::Accept(const std::string& user, WallTime until) {
  const bool has_secret = credentials_.secret.has_value();
  if (guard_->clock().WallNow() >= until) {
    return Reject(
        has_secret ? kWrong : "the client certificate has expired; flotilla cert client renews it");
  }
  if (guard_->policy().Find(user) == nullptr) {
    return RejectUnknown(has_secret ? kWrong
                                    : "the client certificate names no user of this cluster; "
                                      "flotilla user add creates one");
  }
  if (auto too_many = guard_->QuotaOf(user).Connect(credentials_.address))
    return RefuseUntilNextCheck(*std::move(too_many));
  user_ = user;
  until_ = until;
}

void AuthContext::Reject(const char* why) {
  if (!guard_->policy().enabled) return;
  refusal_ = node::Unauthenticated(why);
  const std::string& named =
      credentials_.secret.has_value() ? credentials_.user : credentials_.certified_user;
  guard_->audit().Warning(
      "authentication_failed",
      {{"user", named.substr(0, kNameBytesMax)}, {"address", credentials_.address}, {"why", why}});
}

// The user, password or token may be newer than an unconfirmed policy, so a retry may succeed.
void AuthContext::RejectUnknown(const char* why) {
  if (guard_->IsCertain() || !guard_->policy().enabled) return Reject(why);
  // Each request of the connection comes here again.
  if (!std::exchange(has_audited_unconfirmed_, true))
    Reject("the credentials are unknown, and this node cannot confirm its users");
  RefuseUntilNextCheck(node::NotAuthorized(guard_->CheckCertain()));
}

void AuthContext::RefuseUntilNextCheck(node::Error why) {
  refusal_ = std::move(why);
  checked_adoption_.reset();
}

void AuthContext::ReleaseConnection() {
  if (!user_.empty()) guard_->QuotaOf(std::exchange(user_, {})).Disconnect(credentials_.address);
}

node::Error AuthContext::RefuseStatus() const {
  if (is_logged_in() || !refusal_.ok()) return refusal_;
  return node::NotReady(
      "it has yet to learn whether there are users; its log says what it waits for");
}

node::Error AuthContext::RefuseAdministration() {
  Check();
  if (guard_ == nullptr || !refusal_.ok()) return refusal_;
  const absl::Status allowed = guard_->Authorize(user_, node::Action::kAdministrate, {});
  return allowed.ok() ? node::Error() : node::NotAuthorized(allowed);
}

node::Error AuthContext::RefuseBackup() {
  Check();
  if (guard_ == nullptr || !refusal_.ok()) return refusal_;
  const absl::Status certain = guard_->CheckCertain();
  return certain.ok() ? RefuseAdministration() : node::NotAuthorized(certain);
}

void AuthContext::Audit(std::string_view event, std::string_view request,
                        std::string_view result) const {
  if (guard_ == nullptr) return;
  guard_->audit().Info(event, {{"user", user_},
                               {"address", credentials_.address},
                               {"request", request},
                               {"result", result}});
}

std::string AuthContext::Seal(std::string_view token) const {
  if (user_.empty()) return std::string(token);
  const std::string signature = Sign(guard_->policy().session_key, (user_ + ' ').append(token));
  return std::string(1, kSealMark).append(signature, 0, kSignatureBytes).append(token);
}

absl::StatusOr<std::string_view> AuthContext::Unseal(const std::string& sealed) {
  const bool has_seal = sealed.size() > kSignatureBytes && sealed[0] == kSealMark;
  const std::string_view token =
      std::string_view(sealed).substr(has_seal ? 1 + kSignatureBytes : 0);
  if (guard_ == nullptr) return token;
  // An old policy may have access control off. Nothing later would stop a request that closes
  // another user's session, because it names no key.
  FLOTILLA_RETURN_IF_ERROR(guard_->CheckCertain());
  if (!guard_->policy().enabled || verified_seals_.contains(sealed)) return token;
  if (!has_seal || !AreSameSecret(Seal(token), sealed)) {
    return absl::FailedPreconditionError("this user has no such session; open another");
  }
  if (verified_seals_.size() >= kVerifiedSealsMax) verified_seals_.clear();
  verified_seals_.insert(sealed);
  return token;
}

}  // namespace flotilla::server
