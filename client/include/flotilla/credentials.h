// TLS and authentication settings of a client (docs/security.md).
#ifndef FLOTILLA_CLIENT_INCLUDE_FLOTILLA_CREDENTIALS_H_
#define FLOTILLA_CLIENT_INCLUDE_FLOTILLA_CREDENTIALS_H_

#include <string>

#include "flotilla/export.h"

namespace flotilla {
inline namespace client_v1 {

// If the four fields for TLS are empty, the client reads them from the environment. It reads the
// login from there only if all fields are empty. It warns on standard error before it sends a
// password or token to another host without TLS.
//
// When a node refuses a login whose files have been renewed, the client reconnects with the new
// ones, and its calls, watches and leases go on.
struct Credentials {
  // Reads the environment variables named below.
  FLOTILLA_EXPORT static Credentials FromEnvironment();

  // Enables TLS. A directory made by `flotilla cert`, with ca.crt and optionally a user's
  // certificate.
  std::string certs_folder{};  // FLOTILLA_CERTS
  // These override the files in the directory. Each is the name of a PEM or DER file, or PEM text.
  // Setting ca_file also enables TLS.
  std::string ca_file{};    // FLOTILLA_CA_FILE
  std::string cert_file{};  // FLOTILLA_CERT_FILE
  std::string key_file{};   // FLOTILLA_KEY_FILE

  // A token takes precedence over a password, and a password over a certificate.
  std::string user{};      // FLOTILLA_USER
  std::string password{};  // FLOTILLA_PASSWORD
  std::string token{};     // FLOTILLA_TOKEN
  // Files whose first line is the password or the token. The client reads such a file if the field
  // above is empty, and whenever a node refuses the login.
  std::string password_file{};
  std::string token_file{};

  // For a second cluster, to which the environment does not apply.
  bool ignore_environment = false;
};

}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_INCLUDE_FLOTILLA_CREDENTIALS_H_
