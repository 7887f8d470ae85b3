#include "server/process/logging/repeated_events.h"

#include <algorithm>
#include <iterator>
#include <variant>

namespace flotilla::server {

namespace {

constexpr std::string_view kLimitedEvents[] = {
    "directory_update_refused", "handshake_failed", "name_resolved",
    "name_unresolved",          "peer_connected",   "peer_connection_broke",
    "peer_is_another_node",     "peer_lost",        "peer_relayed",
    "peer_message_refused",     "peer_unreachable", "snapshot_receive_failed"};

// Who or what has caused the line: a node, a shard, a host, a name or a place in gRPC's sources.
std::string SourceOf(std::initializer_list<LogField> fields) {
  for (const LogField& field : fields) {
    const auto* const number = std::get_if<uint64_t>(&field.value);
    const bool is_source = field.name == "peer" || field.name == "leader" || field.name == "shard";
    if (number != nullptr && is_source) return std::to_string(*number);
    const auto* const text = std::get_if<std::string>(&field.value);
    if (text == nullptr) continue;
    if (field.name == "at" || field.name == "name") return *text;
    // Each connection comes from another port.
    if (field.name == "address") return text->substr(0, text->rfind(':'));
  }
  return "";
}

}  // namespace

bool RepeatedEvents::IsLimited(LogLevel level, std::string_view event) {
  // Whoever turns on debugging or gRPC's tracing wants every line.
  if (level == LogLevel::kDebug) return false;
  if (event == "grpc") return level == LogLevel::kError;
  return std::ranges::find(kLimitedEvents, event) != std::end(kLimitedEvents);
}

std::optional<uint64_t> RepeatedEvents::Admit(std::string_view event,
                                              std::initializer_list<LogField> fields,
                                              MonoTime now) {
  std::string key = std::string(event) + " " + SourceOf(fields);
  MutexLock lock(mu_);
  if (limits_.size() >= kLimitsMax && !limits_.contains(key)) {
    std::erase_if(limits_, [now](const auto& limit) { return limit.second.IsIdle(now); });
    if (limits_.size() >= kLimitsMax) key = event;
  }
  return limits_.try_emplace(key, kLinesPerPeriod, kPeriod).first->second.Admit(now);
}

}  // namespace flotilla::server
