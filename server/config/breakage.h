// Deliberate faults that make a node violate its guarantees, to verify that the checkers detect
// them. `test.break` selects them and requires --i-want-to-lose-data on the command line
// (configuration.cc). node_options.cc and node_disks.cc pass each fault to the part that it breaks.
#ifndef FLOTILLA_SERVER_CONFIG_BREAKAGE_H_
#define FLOTILLA_SERVER_CONFIG_BREAKAGE_H_

#include <span>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace flotilla::server {

struct Breakage {
  bool no_fsync = false;
  bool stale_reads = false;
  bool no_sessions = false;
  bool quorum_of_one = false;

  friend bool operator==(const Breakage&, const Breakage&) = default;
};

struct BreakageKind {
  std::string_view name;
  std::string_view meaning;
  bool Breakage::*is_on;
};
std::span<const BreakageKind> AllBreakages();

// These work like those in value_text.h, on comma-separated names. An empty set formats as "",
// which ParseValue rejects.
absl::Status ParseValue(std::string_view text, Breakage* value);
std::string FormatValue(const Breakage& value);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CONFIG_BREAKAGE_H_
