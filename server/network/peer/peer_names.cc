#include "server/network/peer/peer_names.h"

#include <utility>

namespace flotilla::server {

DialTarget PeerNames::Find(const std::string& endpoint) {
  DialTarget target = FindTarget(names_, endpoint);
  const auto known = complaints_.find(target.host);
  if (!target.complaint.empty()) {
    if (known != complaints_.end() && known->second == target.complaint) return target;
    complaints_[target.host] = target.complaint;
    logger_.Warning("name_unresolved", {{"name", target.host}, {"why", target.complaint}});
  } else if (known != complaints_.end() && target.is_known()) {
    complaints_.erase(known);
    logger_.Info("name_resolved", {{"name", target.host}, {"address", target.address}});
  }
  return target;
}

void PeerNames::ReportUnreachable(const DialTarget& target) {
  names_.ReportUnreachable(target.host, target.address);
}

}  // namespace flotilla::server
