// Addresses as people paste them.
#ifndef FLOTILLA_BASE_NET_ADDRESS_TEXT_H_
#define FLOTILLA_BASE_NET_ADDRESS_TEXT_H_

#include <algorithm>
#include <cctype>
#include <string_view>

namespace flotilla {

// Turns "http://host:6170/" into "host:6170". Other schemes stay and are refused by the caller,
// because "https" promises encryption.
inline std::string_view WithoutPlainScheme(std::string_view address) {
  const auto lower = [](unsigned char c) { return std::tolower(c); };
  for (const std::string_view scheme : {"http://", "grpc://", "tcp://"}) {
    if (!std::ranges::equal(address.substr(0, scheme.size()), scheme, {}, lower)) continue;
    address.remove_prefix(scheme.size());
    break;
  }
  if (address.ends_with('/')) address.remove_suffix(1);
  return address;
}

}  // namespace flotilla

#endif  // FLOTILLA_BASE_NET_ADDRESS_TEXT_H_
