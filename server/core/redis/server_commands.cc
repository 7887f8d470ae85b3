// What tools ask about a server.
#include <algorithm>
#include <cmath>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "kv/expiry.h"
#include "server/core/redis/node_commands.h"

namespace flotilla::server::redis {

namespace {

using Facts = std::vector<std::pair<std::string, std::string>>;

std::string InfoLine(const char* name, const absl::AlphaNum& value) {
  return absl::StrCat(name, ":", value, "\r\n");
}

const std::string& OwnPort(const Client& client) {
  return client.service.topology.self().At(client.on_cluster_port).port;
}

uint64_t RefusedConnections(const Service& service) {
  const Counter* const counter = service.options.host.refused_connections;
  return counter == nullptr ? 0 : counter->value();
}

std::string ServerSection(const Client& client) {
  const Service& service = client.service;
  const Duration uptime = service.gateway.clock().Now() - service.started;
  return InfoLine("redis_version", kRedisVersion) +
         InfoLine("flotilla_version", service.options.version) +
         "redis_mode:cluster\r\narch_bits:64\r\n" + InfoLine("tcp_port", OwnPort(client)) +
         InfoLine("uptime_in_seconds", uptime / std::chrono::seconds(1)) +
         InfoLine("uptime_in_days", uptime / std::chrono::days(1));
}

std::string ClientsSection(const Client& client) {
  const uint64_t limit = client.service.options.host.max_connections;
  return InfoLine("connected_clients", client.service.clients.size()) +
         (limit == 0 ? "" : InfoLine("maxclients", limit)) +
         InfoLine("blocked_clients", client.service.blocked.count());
}

// Memory sets no limit on the data, so `maxmemory` is 0 whatever the node's budget is.
std::string MemorySection(const Client& client) {
  const auto read = client.service.options.host.resident_bytes;
  std::string lines;
  if (const uint64_t bytes = read == nullptr ? 0 : read(); bytes > 0) {
    const bool is_large = bytes >= (1 << 30);
    const uint64_t hundredths = (100 * bytes) >> (is_large ? 30 : 20);
    const std::string human = absl::StrCat(
        hundredths / 100, ".", absl::Dec(hundredths % 100, absl::kZeroPad2), is_large ? "G" : "M");
    lines = InfoLine("used_memory", bytes) + InfoLine("used_memory_human", human) +
            InfoLine("used_memory_rss", bytes) + InfoLine("used_memory_rss_human", human);
  }
  lines += InfoLine("number_of_cached_scripts", client.service.script_cache.size()) +
           InfoLine("used_memory_scripts", client.service.script_cache.bytes());
  return lines + "maxmemory:0\r\nmaxmemory_policy:noeviction\r\n";
}

std::string StatsSection(const Client& client) {
  const Service& service = client.service;
  const Traffic& traffic = service.traffic;
  return InfoLine("total_connections_received", service.connections - traffic.earlier_connections) +
         InfoLine("total_commands_processed", service.commands) +
         InfoLine("instantaneous_ops_per_sec", traffic.commands_per_second) +
         InfoLine("total_net_input_bytes", traffic.bytes_received) +
         InfoLine("total_net_output_bytes", traffic.bytes_sent) +
         InfoLine("rejected_connections", RefusedConnections(service) - traffic.earlier_refusals) +
         InfoLine("evicted_keys", 0) +
         InfoLine("pubsub_channels", service.subscriptions.CountNames(kChannel)) +
         InfoLine("pubsub_patterns", service.subscriptions.CountNames(kChannelPattern));
}

// DBSIZE needs the same right. Guard::Authorize would fail without a majority, and would write each
// of a monitor's calls to the audit log.
bool MayCountKeys(const Client& client, uint32_t database) {
  const Guard* const guard = client.service.gateway.guard();
  if (guard == nullptr || !guard->is_enabled()) return true;
  const Account* const account = guard->policy().Find(client.auth->user());
  return account != nullptr && account->KeysTo(node::Action::kRead, database).Covers({});
}

std::string KeyspaceLine(const Client& client, uint32_t database) {
  if (!MayCountKeys(client, database)) return "";
  KeyCounts sum;
  for (const ShardRange& range : client.service.topology.ranges()) {
    if (!client.Covers(range)) continue;
    const std::optional<KeyCounts> counts =
        client.service.key_counters[database].Estimate(range.slot_range);
    if (!counts.has_value()) return "";
    sum.Add(*counts, 1);
  }
  if (std::llround(sum.keys) == 0) return "";
  const auto now = static_cast<double>(kv::UnixMillis(client.service.gateway.clock().WallNow()));
  const double ttl = sum.expiry_times > 0 ? sum.sum_of_expiry_times / sum.expiry_times - now : 0;
  return absl::StrCat("db", database, ":keys=", std::llround(sum.keys),
                      ",expires=", std::llround(sum.expiring),
                      ",avg_ttl=", std::llround(std::max(0.0, ttl)), "\r\n");
}

std::string KeyspaceSection(const Client& client) {
  std::string lines;
  for (uint32_t database = 0; database < kv::kDatabaseCount; ++database)
    lines += KeyspaceLine(client, database);
  return lines;
}

struct InfoSection {
  const char* title;
  std::string (*lines)(const Client& client);
  const char* fixed_lines = "";
};

constexpr InfoSection kInfoSections[] = {
    {"Server", ServerSection},
    {"Clients", ClientsSection},
    {"Memory", MemorySection},
    {"Persistence", nullptr, "loading:0\r\naof_enabled:1\r\naof_rewrite_in_progress:0\r\n"},
    {"Stats", StatsSection},
    {"Replication", nullptr, "role:master\r\nconnected_slaves:0\r\n"},
    {"Cluster", nullptr, "cluster_enabled:1\r\n"},
    {"Keyspace", KeyspaceSection},
};

bool AsksForSection(const Words& words, std::string_view name) {
  return words.size() == 1 || std::ranges::any_of(words, [&](const std::string& word) {
           return Is(word, name) || Is(word, "all") || Is(word, "default") ||
                  Is(word, "everything");
         });
}

Reply InfoReply(const Client& client, const Words& words) {
  std::string text;
  for (const InfoSection& section : kInfoSections) {
    if (!AsksForSection(words, absl::AsciiStrToLower(section.title))) continue;
    absl::StrAppend(&text, text.empty() ? "" : "\r\n", "# ", section.title, "\r\n",
                    section.lines == nullptr ? section.fixed_lines : section.lines(client));
  }
  return Verbatim(client, text);
}

void UpdateKeyCount(Client& client, const Words& words, Task done) {
  if (!AsksForSection(words, "keyspace")) return done();
  struct Updates {
    size_t left;
    Task done;
  };
  const auto updates = std::make_shared<Updates>(Updates{kv::kDatabaseCount, std::move(done)});
  const auto on_updated = [updates] {
    if (--updates->left == 0) updates->done();
  };
  for (uint32_t database = 0; database < kv::kDatabaseCount; ++database) {
    if (MayCountKeys(client, database)) {
      client.service.key_counters[database].Update(client.service.topology.ranges(), on_updated);
    } else {
      on_updated();
    }
  }
}

void Info(Client& client, const Words& words, ReplyTo done) {
  UpdateKeyCount(client, words, [&client, words, done = std::move(done)]() mutable {
    done(InfoReply(client, words));
  });
}

// EXEC cannot wait for the count, so the update serves the next call.
Reply InfoInMulti(Client& client, const Words& words) {
  UpdateKeyCount(client, words, [] {});
  return InfoReply(client, words);
}

// These are the settings of a Redis that comes closest.
Reply GetConfig(Client& client, const Words& words) {
  const Facts settings = {
      {"appendfsync", "always"},
      {"appendonly", "yes"},
      {"cluster-enabled", "yes"},
      {"cluster-require-full-coverage", "no"},
      {"databases", std::to_string(kv::kDatabaseCount)},
      {"maxclients", std::to_string(client.service.options.host.max_connections)},
      {"maxmemory", "0"},
      {"maxmemory-policy", "noeviction"},
      {"notify-keyspace-events", ""},
      {"port", OwnPort(client)},
      {"proto-max-bulk-len", std::to_string(client.service.options.limits->max_value_bytes)},
      {"save", ""},
      {"timeout", "0"}};
  constexpr size_t kConfigPatternsMax = 256;
  if (words.size() - 2 > kConfigPatternsMax)
    return Error("ERR CONFIG GET takes at most 256 patterns");
  std::vector<Glob> globs;
  for (const std::string& pattern : std::span(words).subspan(2)) {
    if (pattern.size() > kv::redis::kPatternBytesMax) return kv::redis::kPatternTooLong;
    globs.emplace_back(absl::AsciiStrToLower(pattern));
  }
  Reply pairs;
  size_t count = 0;
  for (const auto& setting : settings) {
    if (std::ranges::none_of(globs, [&](const Glob& glob) { return glob.Matches(setting.first); }))
      continue;
    pairs += Bulk(setting.first) + Bulk(setting.second);
    ++count;
  }
  return MapHead(count, client.resp3) + pairs;
}

// The layout of collections in Redis's memory has no meaning here, so any value is true.
Reply SetConfig(Client& /*client*/, const Words& words) {
  if (words.size() % 2 == 1) return kSyntaxError;
  for (size_t i = 2; i < words.size(); i += 2) {
    const std::string name = absl::AsciiStrToLower(words[i]);
    const std::string type = name.substr(0, name.find("-max-"));
    const bool is_encoding = type == "hash" || type == "list" || type == "set" || type == "zset";
    if ((is_encoding && type != name) || name == "list-compress-depth") continue;
    return Error(absl::StrCat("ERR CONFIG SET '", words[i],
                              "' is not supported; flotillad takes its settings at the start"));
  }
  return kOk;
}

Reply ResetStatistics(Client& client, const Words& /*words*/) {
  Service& service = client.service;
  service.commands = 0;
  service.traffic = {.earlier_connections = service.connections,
                     .earlier_refusals = RefusedConnections(service)};
  return kOk;
}

Reply Time(Client& client, const Words& /*words*/) {
  return TimeReply(client.service.gateway.clock().WallNow());
}

Reply Role(Client& /*client*/, const Words& /*words*/) {
  return ArrayHead(3) + Bulk("master") + Count(0) + ArrayHead(0);
}

Reply FlushFunctions(Client& /*client*/, const Words& words) {
  if (words.size() > 3) {
    return Error(absl::StrCat("ERR unknown subcommand or wrong number of arguments for '", words[1],
                              "'. Try FUNCTION HELP."));
  }
  if (words.size() == 2 || Is(words[2], "sync") || Is(words[2], "async")) return kOk;
  return Error("ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
}

constexpr NodeCommand kServerCommands[] = {
    {"info", -1, InfoInMulti, Info},
    {"config|get", -3, GetConfig},
    {"config|set", -4, SetConfig},
    {"config|resetstat", 2, ResetStatistics},
    {"time", 1, Time},
    {"role", 1, Role},
    {"function|flush", -2, FlushFunctions},
};

}  // namespace

std::span<const NodeCommand> ServerCommands() { return kServerCommands; }

}  // namespace flotilla::server::redis
