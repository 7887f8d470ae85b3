// The names in certificates and of their files, which the tool, the client and the nodes agree on.
#ifndef FLOTILLA_BASE_NET_CERTIFICATE_NAMES_H_
#define FLOTILLA_BASE_NET_CERTIFICATE_NAMES_H_

#include <algorithm>
#include <string>
#include <string_view>

#include "base/ids.h"

namespace flotilla {

// A node's certificate holds both of these DNS names: for none, and for its own id. The domain
// "internal" is reserved, so no public CA signs them.
inline std::string CertifiedNameOf(NodeId node) {
  if (node.is_none()) return "node.flotilla.internal";
  return "node-" + ToString(node) + ".flotilla.internal";
}

// A client's certificate has its user as the common name. That of a node has spaces.
inline constexpr const char* kNameRule = "a name has 1 to 64 letters, digits or characters of _.@-";
inline bool IsUserName(std::string_view name) {
  const auto fits = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view("_.@-").find(c) != std::string_view::npos;
  };
  return !name.empty() && name.size() <= 64 && std::ranges::all_of(name, fits);
}

// Kubernetes shows its secrets in base64, where "-----BEGIN" looks like this.
inline constexpr std::string_view kPemInBase64 = "LS0tLS1CRUdJT";

// An environment variable may hold a file's PEM text in place of its name.
inline bool IsPemText(std::string_view name) {
  return name.find("-----BEGIN ") != std::string_view::npos || name.starts_with(kPemInBase64);
}
// Returns what messages and reports may show of a file's name, which could be a private key.
inline std::string_view WithoutPemText(std::string_view name) {
  return IsPemText(name) ? "(PEM text)" : name;
}

// These are paths without the ending ".crt" or ".key".
inline std::string CaStem(const std::string& dir) { return dir + "/ca"; }
inline std::string NodeStem(const std::string& dir, NodeId node) {
  return dir + "/node-" + ToString(node);
}
inline std::string ClientStem(const std::string& dir, const std::string& user) {
  return dir + "/client-" + user;
}

}  // namespace flotilla

#endif  // FLOTILLA_BASE_NET_CERTIFICATE_NAMES_H_
