#include "server/config/tls_mode.h"

#include <algorithm>
#include <array>

namespace flotilla::server {

namespace {

constexpr std::array<std::string_view, 4> kNames = {"accept", "prefer", "peers", "require"};

}  // namespace

absl::Status ParseValue(std::string_view text, TlsMode* value) {
  const auto* const found = std::ranges::find(kNames, text);
  if (found == kNames.end()) {
    return absl::InvalidArgumentError("\"" + std::string(text) +
                                      "\" is none of accept, prefer, peers and require");
  }
  *value = static_cast<TlsMode>(found - kNames.begin());
  return absl::OkStatus();
}

std::string FormatValue(TlsMode value) { return std::string(kNames[static_cast<size_t>(value)]); }

}  // namespace flotilla::server
