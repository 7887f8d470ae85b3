// Resolves the peers' host names and logs those that fail to resolve.
#ifndef FLOTILLA_SERVER_NETWORK_PEER_PEER_NAMES_H_
#define FLOTILLA_SERVER_NETWORK_PEER_PEER_NAMES_H_

#include <map>
#include <string>

#include "base/logger.h"
#include "base/net/name_resolver.h"

namespace flotilla::server {

// Lives on the executor.
class PeerNames {
 public:
  // Both outlive it.
  PeerNames(NameResolver& names, Logger& logger) : names_(names), logger_(logger) {}

  DialTarget Find(const std::string& endpoint);
  // Reports that the target did not answer, or that the wrong node answered.
  void ReportUnreachable(const DialTarget& target);

 private:
  NameResolver& names_;
  Logger& logger_;
  std::map<std::string, std::string> complaints_;  // as logged last, by name
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_PEER_PEER_NAMES_H_
