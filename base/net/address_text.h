// Addresses as people paste them.
#ifndef FLOTILLA_BASE_NET_ADDRESS_TEXT_H_
#define FLOTILLA_BASE_NET_ADDRESS_TEXT_H_

#include <algorithm>
#include <cctype>
#include <string_view>

namespace flotilla {

// The scheme is in lower case, and the address may have it in any.
inline bool HasScheme(std::string_view address, std::string_view scheme) {
  const auto lower = [](unsigned char c) { return std::tolower(c); };
  return std::ranges::equal(address.substr(0, scheme.size()), scheme, {}, lower);
}

// Turns "https://host:6170/" into "host:6170". Unknown schemes stay and are refused by the caller,
// who must also honour AsksForTls.
inline std::string_view WithoutScheme(std::string_view address) {
  for (const std::string_view scheme : {"http://", "https://", "grpc://", "grpcs://", "tcp://"}) {
    if (!HasScheme(address, scheme)) continue;
    address.remove_prefix(scheme.size());
    break;
  }
  if (address.ends_with('/')) address.remove_suffix(1);
  return address;
}

inline bool IsLoopbackHost(std::string_view host) {
  return host == "localhost" || host == "::1" || host.starts_with("127.");
}

// Whether any address in the list has a scheme that promises encryption.
inline bool AsksForTls(std::string_view addresses) {
  for (; !addresses.empty(); addresses.remove_prefix(1)) {
    if (HasScheme(addresses, "https://") || HasScheme(addresses, "grpcs://")) return true;
  }
  return false;
}

}  // namespace flotilla

#endif  // FLOTILLA_BASE_NET_ADDRESS_TEXT_H_
