// Where a copy's source is, and how to log in to it.
#ifndef FLOTILLA_CLI_COPY_SOURCE_URL_H_
#define FLOTILLA_CLI_COPY_SOURCE_URL_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/copy/store.h"
#include "client/shell/login.h"
#include "flotilla/credentials.h"

namespace flotilla::cli::copy {

struct SourceUrl {
  enum class Kind : uint8_t { kEtcd, kRedis, kFlotilla };
  Kind kind = Kind::kEtcd;
  std::vector<std::string> endpoints;
  std::optional<uint32_t> database;
  Credentials credentials;
  std::string name;  // the URL without its login, for messages
};

struct SourceOptions {
  SourceUrl url;
  std::string prefix;
  Millis timeout{0};
  size_t max_value_bytes = 0;  // a larger value need not be fetched
};

// Parses SCHEME://[USER[:PASSWORD]@]HOST[:PORT][,...][/DATABASE]. A user in `given` wins over the
// URL's. An error quotes no part of the text, since that may be a password.
absl::StatusOr<SourceUrl> ParseSourceUrl(std::string_view text, Credentials given);

// Only the TLS part of the credentials, for stores with a login of their own.
absl::StatusOr<client::Login> TlsOf(const Credentials& credentials);
// Reads the password's file each time, so that a long copy survives a new password.
absl::StatusOr<std::string> PasswordOf(const Credentials& credentials);

}  // namespace flotilla::cli::copy

#endif  // FLOTILLA_CLI_COPY_SOURCE_URL_H_
