// What tools ask about a server.
#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "server/redis/node_commands.h"

namespace flotilla::server::redis {

namespace {

using Facts = std::vector<std::pair<std::string, std::string>>;

Facts Sections(const Service& service) {
  const auto uptime = (service.gateway.clock().Now() - service.started) / std::chrono::seconds(1);
  return {
      {"Server", absl::StrCat("redis_version:", kRedisVersion,
                              "\r\nflotilla_version:", service.options.version,
                              "\r\nredis_mode:cluster\r\narch_bits:64\r\ntcp_port:",
                              service.topology.self().port, "\r\nuptime_in_seconds:", uptime)},
      {"Clients",
       absl::StrCat("connected_clients:", service.clients.size(), "\r\nblocked_clients:0")},
      {"Memory", "maxmemory:0\r\nmaxmemory_policy:noeviction"},
      {"Persistence", "loading:0\r\naof_enabled:1\r\naof_rewrite_in_progress:0"},
      {"Stats", absl::StrCat("total_connections_received:", service.connections,
                             "\r\ntotal_commands_processed:", service.commands)},
      {"Replication", "role:master\r\nconnected_slaves:0"},
      {"Cluster", "cluster_enabled:1"},
  };
}

Reply Info(Client& client, const Words& words) {
  const auto is_named = [&](std::string_view name) {
    return std::ranges::any_of(words, [&](const std::string& word) { return Is(word, name); });
  };
  const bool all =
      words.size() == 1 || is_named("all") || is_named("default") || is_named("everything");
  std::string text;
  for (const auto& [title, lines] : Sections(client.service)) {
    if (!all && !is_named(absl::AsciiStrToLower(title))) continue;
    absl::StrAppend(&text, text.empty() ? "" : "\r\n", "# ", title, "\r\n", lines, "\r\n");
  }
  return Verbatim(client, text);
}

// These are the settings of a Redis that comes closest.
Reply GetConfig(Client& client, const Words& words) {
  const Facts settings = {
      {"appendfsync", "always"},
      {"appendonly", "yes"},
      {"cluster-enabled", "yes"},
      {"cluster-require-full-coverage", "no"},
      {"databases", "1"},
      {"maxmemory", "0"},
      {"maxmemory-policy", "noeviction"},
      {"notify-keyspace-events", ""},
      {"port", client.service.topology.self().port},
      {"proto-max-bulk-len", std::to_string(client.service.options.limits.max_value_bytes)},
      {"save", ""},
      {"timeout", "0"}};
  Reply pairs;
  size_t count = 0;
  for (const auto& setting : settings) {
    const auto matches = [&](const std::string& pattern) {
      return kv::redis::MatchesGlob(absl::AsciiStrToLower(pattern), setting.first);
    };
    if (std::none_of(words.begin() + 2, words.end(), matches)) continue;
    pairs += Bulk(setting.first) + Bulk(setting.second);
    ++count;
  }
  return MapHead(count, client.resp3) + pairs;
}

// The layout of hashes in Redis's memory has no meaning here, so any value is true.
Reply SetConfig(Client& /*client*/, const Words& words) {
  if (words.size() % 2 == 1) return WrongArity("config|set");
  for (size_t i = 2; i < words.size(); i += 2) {
    if (words[i].starts_with("hash-max-")) continue;
    return Error(absl::StrCat("ERR CONFIG SET '", words[i],
                              "' is not supported; flotillad takes its settings at the start"));
  }
  return kOk;
}

Reply ResetStatistics(Client& client, const Words& /*words*/) {
  client.service.commands = 0;
  return kOk;
}

Reply Time(Client& client, const Words& /*words*/) {
  const int64_t micros =
      client.service.gateway.clock().WallNow().time_since_epoch() / std::chrono::microseconds(1);
  return ArrayHead(2) + Bulk(std::to_string(micros / 1'000'000)) +
         Bulk(std::to_string(micros % 1'000'000));
}

Reply Role(Client& /*client*/, const Words& /*words*/) {
  return ArrayHead(3) + Bulk("master") + Count(0) + ArrayHead(0);
}

constexpr NodeCommand kServerCommands[] = {
    {"info", -1, Info},
    {"config|get", -3, GetConfig},
    {"config|set", -4, SetConfig},
    {"config|resetstat", 2, ResetStatistics},
    {"time", 1, Time},
    {"role", 1, Role},
    {"function|flush", -2, Ok},
};

}  // namespace

std::span<const NodeCommand> ServerCommands() { return kServerCommands; }

}  // namespace flotilla::server::redis
