// Makes certificates. Keys are on the curve P-256, which every TLS library takes.
#ifndef FLOTILLA_CLI_CERTS_CA_H_
#define FLOTILLA_CLI_CERTS_CA_H_

#include <chrono>
#include <string>
#include <vector>

#include "flotilla/status.h"

namespace flotilla::cli {

struct PemPair {
  std::string certificate;
  std::string key;
};

struct Subject {
  std::string name;
  // DNS names and IP addresses. A subject with some may serve, and any may be a client.
  std::vector<std::string> hosts;
  std::chrono::seconds lifetime;
};

PemPair MakeCa(std::chrono::seconds lifetime);
// A CA may come with the certificates of others. This returns the one that has its key.
StatusOr<std::string> OwnCertificate(const PemPair& ca);
// INVALID_ARGUMENT: a host is malformed. FAILED_PRECONDITION: the CA is unfit.
StatusOr<PemPair> Issue(const Subject& subject, const PemPair& ca);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_CERTS_CA_H_
