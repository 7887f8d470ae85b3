// How a client secures its connections and says who it is (docs/security.md).
#ifndef FLOTILLA_CLIENT_INCLUDE_FLOTILLA_CREDENTIALS_H_
#define FLOTILLA_CLIENT_INCLUDE_FLOTILLA_CREDENTIALS_H_

#include <string>

#include "flotilla/export.h"

namespace flotilla {
inline namespace client_v1 {

// A client whose credentials are all empty takes those of the environment. It reads the files anew
// for each connection, so renewed ones take effect by themselves.
struct Credentials {
  // Reads the variables that are named below.
  FLOTILLA_EXPORT static Credentials FromEnvironment();

  // Turns TLS on: a folder of `flotilla cert`, with ca.crt and perhaps the user's certificate.
  std::string certs_folder{};  // FLOTILLA_CERTS
  // These PEM files take the place of the folder's. The first turns TLS on, too.
  std::string ca_file{};    // FLOTILLA_CA_FILE
  std::string cert_file{};  // FLOTILLA_CERT_FILE
  std::string key_file{};   // FLOTILLA_KEY_FILE

  // A token counts before a password, and that before a certificate.
  std::string user{};      // FLOTILLA_USER
  std::string password{};  // FLOTILLA_PASSWORD
  std::string token{};     // FLOTILLA_TOKEN
};

}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_INCLUDE_FLOTILLA_CREDENTIALS_H_
