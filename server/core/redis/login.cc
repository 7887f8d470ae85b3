#include "server/core/redis/login.h"

#include <memory>
#include <utility>

#include "node/api/errors.h"
#include "server/core/access/secrets.h"
#include "server/core/redis/node_commands.h"

namespace flotilla::server::redis {

namespace {

constexpr const char* kWrongPassword =
    "-WRONGPASS invalid username-password pair or user is disabled.\r\n";

Reply WithoutUsers(const std::string& user) {
  if (!user.empty()) return user == "default" ? kOk : kWrongPassword;
  return Error(
      "ERR AUTH <password> called without any password configured for the default user. Are you "
      "sure your configuration is correct?");
}

Reply StillJoining() { return Error("LOADING this node is still joining its cluster"); }

}  // namespace

void LogIn(Client& client, const std::string& user, const std::string& secret, ReplyTo done) {
  Guard* const guard = client.service.gateway.guard();
  if (guard != nullptr && !guard->knows_policy()) return done(StillJoining());
  if (guard == nullptr || !guard->policy().has_users()) return done(WithoutUsers(user));
  CallerCredentials credentials = client.auth->credentials();
  credentials.user = user;
  credentials.secret = secret;
  // Libraries send "default" when they are given a secret alone.
  if (user.empty() || user == "default")
    credentials.user = secret.starts_with(kTokenPrefix) ? "" : "default";
  const auto auth = std::make_shared<AuthContext>(guard, std::move(credentials));
  auth->Identify([&client, auth, user, done = std::move(done)]() mutable {
    const node::Error& refusal = auth->refusal();
    if (refusal.reason == node::Reason::kUnauthenticated) return done(kWrongPassword);
    if (!refusal.ok()) return done(ToReply(refusal));
    if (auth->user().empty()) return done(WithoutUsers(user));
    client.auth = auth;
    done(kOk);
  });
}

void LogOut(Client& client) {
  CallerCredentials credentials = client.auth->credentials();
  credentials.secret.reset();
  client.auth =
      std::make_shared<AuthContext>(client.service.gateway.guard(), std::move(credentials));
}

std::optional<Reply> RefuseUnauthenticated(const Client& client) {
  // The password has been changed, so the client must log in again.
  if (!client.auth->Check()) return ToReply(node::Unauthenticated(""));
  const node::Error& refusal = client.auth->refusal();
  return refusal.ok() ? std::nullopt : std::optional(ToReply(refusal));
}

std::optional<Reply> RefuseUnconfirmed(const Client& client) {
  const Guard* const guard = client.service.gateway.guard();
  if (guard == nullptr || guard->IsCertain()) return std::nullopt;
  // A node that is still joining takes no password, so only a certificate can name a user.
  if (!guard->knows_policy() && client.auth->credentials().certified_user.empty())
    return std::nullopt;
  return ToReply(node::NotAuthorized(guard->CheckCertain()));
}

bool LacksLogin(const Client& client) {
  const Guard* const guard = client.service.gateway.guard();
  if (guard == nullptr || !guard->is_enabled()) return false;
  const CallerCredentials& shown = client.auth->credentials();
  if (!shown.secret.has_value() && shown.certified_user.empty()) return true;
  return !client.auth->Check() || !client.auth->refusal().ok();
}

std::optional<Reply> RefuseStatus(const Client& client, const Words& words) {
  if (client.auth->is_logged_in()) return std::nullopt;
  const bool lists_clients = words.size() > 1 && words[0] == "client" && Is(words[1], "list");
  const bool tells = words[0] == "cluster" || words[0] == "info" || words[0] == "config" ||
                     words[0] == "role" || lists_clients;
  return tells ? std::optional(StillJoining()) : std::nullopt;
}

std::string UserOf(const Client& client) {
  return client.auth->user().empty() ? "default" : client.auth->user();
}

bool MaySee(const Client& client, const Client& other) {
  const Guard* const guard = client.service.gateway.guard();
  if (guard == nullptr || !guard->is_enabled() || client.auth->user() == other.auth->user())
    return true;
  const Account* const account = guard->policy().Find(client.auth->user());
  return account != nullptr && account->IsAdministrator();
}

}  // namespace flotilla::server::redis
