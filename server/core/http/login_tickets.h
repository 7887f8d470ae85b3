// Lets the console keep its login across a reload without storing the password. After a login the
// node issues a signed ticket, which the page sends as a bearer token. A ticket ends after 12
// hours, and with the password or token that it was issued for.
//
// The signing key exists only in this process. The key in the access policy would serve all nodes,
// but it is in every backup, whose reader could then forge a ticket for any user.
#ifndef FLOTILLA_SERVER_CORE_HTTP_LOGIN_TICKETS_H_
#define FLOTILLA_SERVER_CORE_HTTP_LOGIN_TICKETS_H_

#include <chrono>
#include <string>

#include "base/clock.h"
#include "server/core/access/auth_context.h"
#include "server/core/access/guard.h"
#include "server/core/access/secrets.h"

namespace flotilla::server {

// Use it on the node's executor.
class LoginTickets {
 public:
  static constexpr Duration kLifetime = std::chrono::hours(12);

  // The guard outlives this.
  explicit LoginTickets(const Guard& guard) : guard_(guard) {}

  // Returns "" unless the caller has logged in with a password or a token. So a ticket cannot be
  // used to renew itself.
  std::string Issue(const AuthContext& caller) const;
  // Replaces a valid ticket by the identity of its user. Any other secret stays as it is.
  void Redeem(CallerCredentials& credentials) const;

 private:
  // `token_digest` is empty after a login with a password.
  std::string Make(const std::string& user, const std::string& token_digest, WallTime end) const;

  const Guard& guard_;
  const std::string key_ = guard_.random()(32);
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_HTTP_LOGIN_TICKETS_H_
