#include "server/config/breakage.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/status_macros.h"

namespace flotilla::server {
namespace {

constexpr BreakageKind kBreakages[] = {
    {"no-fsync", "fsync is skipped and reported as successful", &Breakage::no_fsync},
    {"stale-reads", "reads are served from this node's replica, even if it is stale",
     &Breakage::stale_reads},
    {"no-sessions", "a retried write takes effect again", &Breakage::no_sessions},
    {"quorum-of-one", "an entry counts as committed once it is on the leader's disk",
     &Breakage::quorum_of_one},
};

}  // namespace

std::span<const BreakageKind> AllBreakages() { return kBreakages; }

absl::Status ParseValue(std::string_view text, Breakage* value) {
  *value = Breakage();
  for (const absl::string_view part : absl::StrSplit(AbslView(text), ',')) {
    const std::string_view name = StdView(absl::StripAsciiWhitespace(part));
    const auto* const kind = std::ranges::find(kBreakages, name, &BreakageKind::name);
    if (kind == std::end(kBreakages)) {
      return absl::InvalidArgumentError(absl::StrCat(
          "\"", AbslView(name), "\" is not no-fsync, stale-reads, no-sessions or quorum-of-one"));
    }
    value->*kind->is_on = true;
  }
  return absl::OkStatus();
}

std::string FormatValue(const Breakage& value) {
  std::string text;
  for (const BreakageKind& kind : kBreakages) {
    if (value.*kind.is_on) absl::StrAppend(&text, text.empty() ? "" : ",", AbslView(kind.name));
  }
  return text;
}

}  // namespace flotilla::server
