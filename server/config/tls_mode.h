// How much plain text a node with a certificate still speaks. Each mode works beside its
// neighbours, so a cluster can pass through them node by node.
#ifndef FLOTILLA_SERVER_CONFIG_TLS_MODE_H_
#define FLOTILLA_SERVER_CONFIG_TLS_MODE_H_

#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace flotilla::server {

enum class TlsMode {
  kAccept,   // all ports take both, and the node dials its peers in plain text
  kPrefer,   // all ports take both, and the node dials with TLS
  kPeers,    // only clients may still use plain text
  kRequire,  // everyone uses TLS
};

// These work like those in value_text.h.
absl::Status ParseValue(std::string_view text, TlsMode* value);
std::string FormatValue(TlsMode value);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CONFIG_TLS_MODE_H_
