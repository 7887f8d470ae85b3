#include "cli/copy/source_url.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <sstream>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/decimal.h"
#include "base/net/address_text.h"
#include "base/posix/posix_small_file.h"
#include "base/status_macros.h"
#include "client/endpoints.h"
#include "client/shell/secret_line.h"

namespace flotilla::cli::copy {

namespace {

struct Scheme {
  std::string_view text;
  SourceUrl::Kind kind;
  const char* port;
  bool has_tls;
};
constexpr Scheme kSchemes[] = {{"etcd://", SourceUrl::Kind::kEtcd, ":2379", false},
                               {"etcds://", SourceUrl::Kind::kEtcd, ":2379", true},
                               {"redis://", SourceUrl::Kind::kRedis, ":6379", false},
                               {"rediss://", SourceUrl::Kind::kRedis, ":6379", true},
                               {"flotilla://", SourceUrl::Kind::kFlotilla, ":6170", false},
                               {"flotillas://", SourceUrl::Kind::kFlotilla, ":6170", true}};

std::string PercentDecoded(std::string_view text) {
  std::string decoded;
  while (!text.empty()) {
    const bool is_escape = text.size() >= 3 && text[0] == '%' && absl::ascii_isxdigit(text[1]) &&
                           absl::ascii_isxdigit(text[2]);
    decoded += is_escape ? absl::HexStringToBytes(AbslView(text.substr(1, 2)))[0] : text[0];
    text.remove_prefix(is_escape ? 3 : 1);
  }
  return decoded;
}

absl::Status NoHosts() {
  return absl::InvalidArgumentError(
      "the URL needs HOST or HOST:PORT, or several with commas, and takes no options");
}

// Returns the position of the percent sign in "[fe80::1%eth0]", or 0.
size_t FindZone(const std::string& host) {
  const size_t end = host.find_first_not_of("[ 0123456789abcdefABCDEF:.");
  return host.find('[') < end && end < host.size() && host[end] == '%' ? end : 0;
}

absl::StatusOr<std::vector<std::string>> ParseHosts(std::string_view text, const char* port) {
  // Other clients take options here, as in "host,password=secret", and hosts appear in messages.
  const auto is_plain = [](char c) {
    return absl::ascii_isalnum(c) || std::string_view(".-_:[] ").find(c) != std::string_view::npos;
  };
  std::vector<std::string> hosts = absl::StrSplit(AbslView(text), ',');
  for (std::string& host : hosts) {
    const size_t zone = FindZone(host);
    if (std::ranges::count_if(host, std::not_fn(is_plain)) != (zone == 0 ? 0 : 1)) return NoHosts();
    // RFC 6874 escapes the sign, but people also paste what `ip` prints. "%25]" is interface 25.
    if (zone != 0 && host.compare(zone, 3, "%25") == 0 && host[zone + 3] != ']')
      host.erase(zone + 1, 2);
    if (host.ends_with(']') || host.find(':') == std::string::npos) host += port;
  }
  auto endpoints = client::ParseEndpoints(absl::StrJoin(hosts, ","));
  if (endpoints.ok()) return *std::move(endpoints);
  return NoHosts();
}

// In "host?password=p@ss", the end of the password would pass for the host.
bool HasPasswordOption(std::string_view login) {
  const std::string lower = absl::AsciiStrToLower(AbslView(login));
  for (const char* name : {"password=", "passwd=", "pass=", "pwd=", "auth=", "token="}) {
    const size_t start = lower.find(name);
    if (start != std::string::npos && lower.find_first_of("?,;") < start) return true;
  }
  return false;
}

const char* ComplaintAbout(const Credentials& given, const Scheme& scheme) {
  if (scheme.kind != SourceUrl::Kind::kFlotilla &&
      !(given.certs_folder.empty() && given.token_file.empty())) {
    return "--from-certs and --from-token-file are only for a Flotilla source";
  }
  if (given.cert_file.empty() != given.key_file.empty()) {
    return "a client certificate needs both --from-cert-file and --from-key-file";
  }
  if ((scheme.has_tls || !given.cert_file.empty()) && given.ca_file.empty() &&
      given.certs_folder.empty()) {
    return "TLS needs --from-ca-file, or for Flotilla --from-certs; for a public CA, name the "
           "system's bundle, such as "
           "/etc/ssl/certs/ca-certificates.crt";
  }
  const bool has_password = !given.password.empty() || !given.password_file.empty();
  if (has_password && given.user.empty() && scheme.kind != SourceUrl::Kind::kRedis) {
    return "the source's password needs a user, in the URL or in --from-user";
  }
  // The library's errors would quote the user, which may be a password in the wrong place.
  const bool has_secret = has_password || !given.token_file.empty() || !given.cert_file.empty() ||
                          !given.certs_folder.empty();
  if (scheme.kind == SourceUrl::Kind::kFlotilla && !given.user.empty() &&
      (!has_secret || given.user.find(':') != std::string::npos)) {
    return "the source's user needs a password, a token or a certificate";
  }
  return nullptr;
}

}  // namespace

absl::StatusOr<SourceUrl> ParseSourceUrl(std::string_view text, Credentials given) {
  const Scheme* scheme =
      std::ranges::find_if(kSchemes, [&](const Scheme& one) { return HasScheme(text, one.text); });
  if (scheme == std::end(kSchemes)) {
    return absl::InvalidArgumentError(
        "the URL must begin with etcd://, redis:// or flotilla://, or for TLS with etcds://, "
        "rediss:// or flotillas://");
  }
  text.remove_prefix(scheme->text.size());
  if (const size_t at = text.rfind('@'); at != std::string_view::npos) {
    if (HasPasswordOption(text.substr(0, at))) return NoHosts();
    const size_t colon = std::min(text.find(':'), at);
    if (given.user.empty()) given.user = PercentDecoded(text.substr(0, colon));
    if (colon < at && given.password_file.empty()) {
      given.password = PercentDecoded(text.substr(colon + 1, at - colon - 1));
    }
    text.remove_prefix(at + 1);
  }
  if (const char* why = ComplaintAbout(given, *scheme)) return absl::InvalidArgumentError(why);
  SourceUrl url{.kind = scheme->kind, .credentials = std::move(given)};
  const size_t slash = std::min(text.find('/'), text.size());
  FLOTILLA_ASSIGN_OR_RETURN(url.endpoints, ParseHosts(text.substr(0, slash), scheme->port));
  url.name = absl::StrCat(AbslView(scheme->text), absl::StrJoin(url.endpoints, ","));
  if (slash + 1 >= text.size()) return url;
  url.database = ParseNumber<uint32_t>(text.substr(slash + 1));
  if (url.kind == SourceUrl::Kind::kEtcd || !url.database.has_value()) {
    return absl::InvalidArgumentError(
        "the URL's path can only be the number of a Redis database; select keys with --prefix");
  }
  absl::StrAppend(&url.name, "/", *url.database);
  return url;
}

absl::StatusOr<client::Login> TlsOf(const Credentials& credentials) {
  if (credentials.ca_file.empty()) return client::Login();
  auto login = client::Login::Of("", {.ca_file = credentials.ca_file,
                                      .cert_file = credentials.cert_file,
                                      .key_file = credentials.key_file});
  if (!login.ok()) return absl::InvalidArgumentError(login.status().message());
  return *std::move(login);
}

absl::StatusOr<std::string> PasswordOf(const Credentials& credentials) {
  const std::string& path = credentials.password_file;
  if (path.empty()) return credentials.password;
  FLOTILLA_ASSIGN_OR_RETURN(const std::string content, ReadSmallFile(path, 64 << 10));
  std::istringstream lines(content);
  StatusOr<std::string> line = client::ReadSecretLine(lines);
  if (!line.ok()) return absl::InvalidArgumentError(path + ": " + line.status().message());
  return *std::move(line);
}

}  // namespace flotilla::cli::copy
