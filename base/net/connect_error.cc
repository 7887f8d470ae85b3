#include "base/net/connect_error.h"

#include <cstddef>
#include <utility>

namespace flotilla {

namespace {

constexpr std::string_view kHandshakeFailed = "the handshake failed: ";
constexpr std::string_view kNotGrpc = "the port does not serve gRPC";
constexpr std::string_view kClosed =
    "the node closed the connection; it may require TLS, or a certificate from its own CA";

// gRPC's words and their meaning. The first match counts.
constexpr std::pair<std::string_view, std::string_view> kHandshakeErrors[] = {
    {"wrong version number", "the port does not use TLS"},
    {"certificate verify failed",
     "the node's certificate has expired, or was not issued by a trusted CA"},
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
  const size_t tls = grpc_message.find("SSL routines");
  if (tls == std::string_view::npos) return std::string(grpc_message);
  return std::string(kHandshakeFailed).append(grpc_message.substr(tls));
}

bool IsHandshakeError(std::string_view message) { return Mentions(message, kHandshakeFailed); }

bool IsWrongPortError(std::string_view message) { return Mentions(message, kNotGrpc); }

}  // namespace flotilla
