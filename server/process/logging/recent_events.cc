#include "server/process/logging/recent_events.h"

#include <algorithm>
#include <string_view>
#include <variant>
#include <vector>

namespace flotilla::server {

namespace {

// Absent on purpose: "request_id" and "traceparent", which callers choose, and gRPC's "message",
// which may quote the traffic when it is tracing.
constexpr std::string_view kOwnWords[] = {
    "address", "at",   "broken",  "cause",  "channel", "client",  "code",  "data_dir",
    "error",   "file", "how",     "http",   "listen",  "made_of", "name",  "nodes",
    "op",      "peer", "port",    "reason", "redis",   "role",    "stage", "state",
    "step",    "try",  "version", "what",   "why"};

}  // namespace

bool MayBeShared(const LogField& field) {
  return !std::holds_alternative<std::string>(field.value) ||
         std::ranges::find(kOwnWords, field.name) != std::end(kOwnWords);
}

void RecentEvents::Add(LogLevel level, std::string line) {
  MutexLock lock(mu_);
  Level& kept = levels_[static_cast<size_t>(level)];
  kept.bytes += line.size();
  kept.numbered_lines.emplace_back(added_++, std::move(line));
  while (kept.bytes > kBytesPerLevel) {
    kept.bytes -= kept.numbered_lines.front().second.size();
    kept.numbered_lines.pop_front();
  }
}

std::string RecentEvents::Text() const {
  MutexLock lock(mu_);
  std::vector<std::pair<uint64_t, std::string_view>> lines;
  for (const Level& level : levels_) {
    for (const auto& [number, line] : level.numbered_lines) lines.emplace_back(number, line);
  }
  std::ranges::sort(lines);
  std::string text;
  for (const auto& [number, line] : lines) text += line;
  return text;
}

}  // namespace flotilla::server
