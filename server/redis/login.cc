#include "server/redis/login.h"

#include <memory>
#include <utility>

#include "node/api/errors.h"
#include "server/access/secrets.h"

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

}  // namespace

void LogIn(Client& client, const std::string& user, const std::string& secret, ReplyTo done) {
  Guard* const guard = client.service.gateway.guard();
  if (guard != nullptr && !guard->knows_policy())
    return done(Error("LOADING this node is still joining its cluster"));
  if (guard == nullptr || !guard->policy().has_users()) return done(WithoutUsers(user));
  Claim claim = client.visitor->claim();
  claim.user = user;
  claim.secret = secret;
  // Libraries send "default" when they are given a secret alone.
  if (user.empty() || user == "default")
    claim.user = secret.starts_with(kTokenPrefix) ? "" : "default";
  const auto visitor = std::make_shared<Visitor>(guard, std::move(claim));
  visitor->Identify([&client, visitor, user, done = std::move(done)]() mutable {
    const node::Error& refusal = visitor->refusal();
    if (refusal.reason == node::Reason::kUnauthenticated) return done(kWrongPassword);
    if (!refusal.ok()) return done(ToReply(refusal));
    if (visitor->user().empty()) return done(WithoutUsers(user));
    client.visitor = visitor;
    done(kOk);
  });
}

void LogOut(Client& client) {
  Claim claim = client.visitor->claim();
  claim.secret.reset();
  client.visitor = std::make_shared<Visitor>(client.service.gateway.guard(), std::move(claim));
}

std::optional<Reply> RefuseStranger(const Client& client) {
  // The password has been changed, so the client must log in again.
  if (!client.visitor->Check()) return ToReply(node::Unauthenticated(""));
  const node::Error& refusal = client.visitor->refusal();
  return refusal.ok() ? std::nullopt : std::optional(ToReply(refusal));
}

std::string UserOf(const Client& client) {
  return client.visitor->user().empty() ? "default" : client.visitor->user();
}

bool MaySee(const Client& client, const Client& other) {
  const Guard* const guard = client.service.gateway.guard();
  if (guard == nullptr || !guard->is_enabled() || client.visitor->user() == other.visitor->user())
    return true;
  const Account* const account = guard->policy().Find(client.visitor->user());
  return account != nullptr && account->IsAdministrator();
}

}  // namespace flotilla::server::redis
