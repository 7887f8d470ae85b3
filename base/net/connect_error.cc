#include "base/net/connect_error.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace flotilla {

namespace {

constexpr std::string_view kHandshakeFailed = "the handshake failed: ";
constexpr std::string_view kNotGrpc = "the port does not serve gRPC";
constexpr std::string_view kClosed =
    "the node closed the connection; it may require TLS, or a certificate from its own CA";
constexpr std::string_view kUnknownIssuer =
    "the node's certificate was not issued by a trusted CA; use the same ca.crt everywhere, and "
    "certificates from that CA";

// gRPC's words and their meaning. The first match counts.
constexpr std::pair<std::string_view, std::string_view> kHandshakeErrors[] = {
    {"wrong version number", "the port does not use TLS"},
    // Only a node learns why a verification has failed (server/network/sockets/grpc_handshakes.h).
    {"CA certificate has expired",
     "the CA of the node's certificate has expired; check the clocks, or replace the CA"},
    {"CA certificate is not yet valid",
     "the CA of the node's certificate is not yet valid; check the clocks"},
    {"certificate has expired",
     "the node's certificate has expired; check the clocks, or renew it with flotilla cert node"},
    {"certificate is not yet valid", "the node's certificate is not yet valid; check the clocks"},
    {"issuer certificate", kUnknownIssuer},
    {"self-signed certificate", kUnknownIssuer},
    {"certificate signature failure", kUnknownIssuer},
    {"is not in peer certificate", "the node's certificate is not valid for this name"},
    {"http1.x server", kNotGrpc},
    {"ALPN", kNotGrpc},
    {"Socket closed", kClosed},
    {"reset by peer", kClosed},
    {"Broken pipe", kClosed}};

bool Mentions(std::string_view text, std::string_view words) {
  return text.find(words) != std::string_view::npos;
}

}  // namespace

std::string ExplainConnectError(std::string_view grpc_message) {
  // gRPC wraps the system's error text in four layers of context.
  constexpr std::string_view kInnermost = "Failed to connect to remote host: ";
  const size_t at = grpc_message.rfind(kInnermost);
  if (at != std::string_view::npos) return std::string(grpc_message.substr(at + kInnermost.size()));
  if (!grpc_message.starts_with("failed to connect")) return std::string(grpc_message);
  for (const auto& [words, meaning] : kHandshakeErrors) {
    if (Mentions(grpc_message, words)) return std::string(kHandshakeFailed).append(meaning);
  }
  constexpr std::string_view kUnverified = "certificate verify failed";
  if (const size_t cause = grpc_message.find(kUnverified); cause != std::string_view::npos) {
    std::string_view rest = grpc_message.substr(cause + kUnverified.size());
    rest.remove_prefix(std::min(rest.size(), rest.find_first_not_of(": ")));
    return std::string(kHandshakeFailed)
        .append("the node's certificate cannot be verified; ")
        .append(rest.empty() ? "check its issuer and its dates" : rest);
  }
  const size_t tls = grpc_message.find("SSL routines");
  if (tls == std::string_view::npos) return std::string(grpc_message);
  return std::string(kHandshakeFailed).append(grpc_message.substr(tls));
}

bool IsHandshakeError(std::string_view message) { return Mentions(message, kHandshakeFailed); }

bool IsWrongPortError(std::string_view message) { return Mentions(message, kNotGrpc); }

}  // namespace flotilla
