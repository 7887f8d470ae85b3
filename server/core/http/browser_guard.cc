#include "server/core/http/browser_guard.h"

#include <arpa/inet.h>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "base/status_macros.h"

namespace flotilla::server {

namespace {

std::string Canonical(absl::string_view name) {
  name = absl::StripAsciiWhitespace(name);
  if (absl::EndsWith(name, ".")) name.remove_suffix(1);
  return absl::AsciiStrToLower(name);
}

bool IsNumeric(int family, std::string_view host) {
  in6_addr address{};
  return ::inet_pton(family, std::string(host).c_str(), &address) == 1;
}

}  // namespace

KnownHosts::KnownHosts(std::string_view names) : names_{"localhost"} {
  for (const absl::string_view name : absl::StrSplit(AbslView(names), ',', absl::SkipWhitespace()))
    names_.insert(Canonical(name));
}

bool KnownHosts::Accepts(std::string_view host) const {
  if (host.empty()) return true;
  if (host.starts_with('[')) return IsNumeric(AF_INET6, host.substr(1, host.find(']') - 1));
  const std::string_view name = host.substr(0, host.find(':'));
  return IsNumeric(AF_INET, name) || names_.contains(Canonical(AbslView(name)));
}

bool IsCrossOrigin(const HttpRequest& request) {
  // Browsers send this only to HTTPS and loopback, but it stays true behind a proxy.
  const std::string_view site = request.Header("sec-fetch-site");
  if (!site.empty()) return site != "same-origin" && site != "none";
  const std::string_view origin = request.Header("origin");
  if (origin.empty()) return false;
  const size_t scheme_end = origin.find("://");
  return scheme_end == std::string_view::npos ||
         !absl::EqualsIgnoreCase(AbslView(origin.substr(scheme_end + 3)),
                                 AbslView(request.Header("host")));
}

void Confine(HttpReply& reply) {
  reply.headers.insert(
      {{"Cache-Control", "no-store"},
       {"Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'; sandbox"},
       {"Cross-Origin-Resource-Policy", "same-origin"},
       {"Referrer-Policy", "same-origin"},
       {"X-Content-Type-Options", "nosniff"}});
}

}  // namespace flotilla::server
