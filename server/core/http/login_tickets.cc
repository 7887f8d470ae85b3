#include "server/core/http/login_tickets.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/sha256.h"

namespace flotilla::server {

namespace {

// A ticket is "flc.USER.TOKEN_DIGEST.END.SIGNATURE", with the end in Unix nanoseconds.
constexpr const char* kTicketPrefix = "flc.";
constexpr size_t kTicketParts = 5;
constexpr size_t kTicketBytesMax = 512;

}  // namespace

std::string LoginTickets::Make(const std::string& user, const std::string& token_digest,
                               WallTime end) const {
  const std::string claims = absl::StrCat(kTicketPrefix, absl::WebSafeBase64Escape(user), ".",
                                          absl::WebSafeBase64Escape(token_digest), ".",
                                          end.time_since_epoch().count(), ".");
  // The signature covers the password's hash, so a new password ends the ticket.
  const Account* const account = guard_.policy().Find(user);
  const std::string hash = account != nullptr && token_digest.empty() ? account->password_hash : "";
  return claims + absl::WebSafeBase64Escape(Sign(key_, claims + hash));
}

std::string LoginTickets::Issue(const AuthContext& caller) const {
  const std::string secret = caller.credentials().secret.value_or("");
  if (caller.user().empty() || secret.empty()) return "";
  const WallTime end = guard_.clock().WallNow() + kLifetime;
  const auto token = guard_.policy().tokens.find(Sha256(secret));
  if (token == guard_.policy().tokens.end()) return Make(caller.user(), "", end);
  return Make(caller.user(), token->first, std::min(end, token->second.end));
}

void LoginTickets::Redeem(CallerCredentials& credentials) const {
  const std::string ticket = credentials.secret.value_or("");
  if (!ticket.starts_with(kTicketPrefix) || ticket.size() > kTicketBytesMax) return;
  const std::vector<std::string> parts = absl::StrSplit(ticket, '.');
  std::string user;
  std::string token_digest;
  int64_t end_nanos = 0;
  if (parts.size() != kTicketParts || !absl::WebSafeBase64Unescape(parts[1], &user) ||
      !absl::WebSafeBase64Unescape(parts[2], &token_digest) ||
      !absl::SimpleAtoi(parts[3], &end_nanos)) {
    return;
  }
  const WallTime end{Duration(end_nanos)};
  if (!AreSameSecret(ticket, Make(user, token_digest, end))) return;
  if (!token_digest.empty() && !guard_.policy().tokens.contains(token_digest)) return;
  // AuthContext checks that the user still exists and that the time has not passed.
  credentials.secret.reset();
  credentials.certified_user = user;
  credentials.certified_until = end;
}

}  // namespace flotilla::server
