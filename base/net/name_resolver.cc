#include "base/net/name_resolver.h"

#include <algorithm>
#include <utility>

namespace flotilla {

namespace {

// Whoever has more of them does not need all to be reached.
constexpr size_t kAddressesMax = 16;

bool IsIPv6(const std::string& address) { return address.find(':') != std::string::npos; }

// An address's scope ("%eth0") would be taken for an escape.
std::string InUri(const std::string& address) {
  const size_t scope = address.find('%');
  return scope == std::string::npos ? address
                                    : address.substr(0, scope) + "%25" + address.substr(scope + 1);
}

// gRPC takes a list of one family only, and an IPv4 address also in its IPv6 form.
std::string UriOf(const std::vector<std::string>& addresses, const std::string& colon_and_port) {
  const bool all_ipv4 = std::none_of(addresses.begin(), addresses.end(), IsIPv6);
  std::string uri = all_ipv4 ? "ipv4:" : "ipv6:";
  for (size_t i = 0; i < std::min(addresses.size(), kAddressesMax); ++i) {
    if (i > 0) uri += ",";
    if (all_ipv4) {
      uri += addresses[i];
    } else {
      uri += (IsIPv6(addresses[i]) ? "[" : "[::ffff:") + InUri(addresses[i]) + "]";
    }
    uri += colon_and_port;
  }
  return uri;
}

}  // namespace

std::string DialTarget::DescribeFailure() const {
  return complaint.empty() ? "the name " + host + " is being looked up"
                           : "the name " + host + " does not resolve: " + complaint;
}

DialTarget FindTarget(NameResolver& names, std::string_view endpoint) {
  const size_t colon = std::min(endpoint.rfind(':'), endpoint.size());
  std::string_view host = endpoint.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  DialTarget target;
  target.endpoint = std::string(endpoint);
  target.host = std::string(host);
  HostAddresses found = names.Find(target.host);
  target.complaint = std::move(found.complaint);
  target.pending = found.pending;
  if (found.addresses.empty()) return target;
  target.address = found.addresses.front();
  target.uri = UriOf(found.addresses, std::string(endpoint.substr(colon)));
  return target;
}

}  // namespace flotilla
