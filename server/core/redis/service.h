// What the Redis connections of one node share, and what each has to itself. All of it lives on
// the node's executor.
#ifndef FLOTILLA_SERVER_CORE_REDIS_SERVICE_H_
#define FLOTILLA_SERVER_CORE_REDIS_SERVICE_H_

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "base/metrics.h"
#include "base/random.h"
#include "kv/cluster_version.h"
#include "server/core/access/input_budget.h"
#include "server/core/codec/shared_limits.h"
#include "server/core/gateway/shard_caller.h"
#include "server/core/redis/blocked_clients.h"
#include "server/core/redis/channel_bus.h"
#include "server/core/redis/key_counter.h"
#include "server/core/redis/limit_refusals.h"
#include "server/core/redis/scan_cursors.h"
#include "server/core/redis/topology.h"
#include "server/core/redis/user_turns.h"
#include "server/core/redis/vocabulary.h"
#include "server/core/redis/watched_keys.h"
#include "server/core/scripts/job_runner.h"
#include "server/core/scripts/script_cache.h"

namespace flotilla::server::redis {

// About what a call to a shard takes while it is under way, besides its keys and values.
inline constexpr size_t kCallBytes = 1 << 10;

// The database of a connection whose SELECT has failed. Some clients ignore that error, and would
// otherwise go on with the keys of another database.
inline constexpr uint32_t kNoDatabase = kv::kDatabaseCount;

// What INFO reports about the process. It leaves out what is null or 0.
struct HostFigures {
  uint64_t (*resident_bytes)() = nullptr;
  const Counter* refused_connections = nullptr;
  uint64_t max_connections = 0;
};

// Since the start, or the last CONFIG RESETSTAT.
struct Traffic {
  uint64_t earlier_connections = 0;
  uint64_t earlier_refusals = 0;
  uint64_t bytes_received = 0;
  uint64_t bytes_sent = 0;
  uint64_t commands_at_tick = 0;
  uint64_t commands_per_second = 0;
};

struct ServiceOptions {
  std::string address;          // as advertised
  std::string cluster_address;  // of a port that redirects, or empty
  HostFigures host;
  std::string version;
  SharedLimits limits;
  Duration timeout = std::chrono::seconds(10);
  bool redirect = false;
  uint64_t seed = 0;
  BrokenPromises broken;
  InputBudget* input = nullptr;         // outlives the service; null: the service has its own
  SequenceSource* sequences = nullptr;  // as in scripts::JobRunner::Options
  lua::ScriptLimits script_limits{};
  MetricsRegistry* metrics = nullptr;  // outlives the service; null: the service has its own
};

struct Client;

// The scripts::KeylessCommands of this port (script_commands.cc).
Reply AnswerInScript(Words& words, WallTime now);

struct Service {
  Service(node::Node& node, std::shared_ptr<ShardCaller> shard_caller, ServiceOptions given)
      : options(std::move(given)),
        gateway(shard_caller->gateway()),
        channels(node, gateway, subscriptions, turns),
        shards(std::move(shard_caller)),
        topology(node, shards->ranges(), gateway.clock(), options.address,
                 options.cluster_address) {
    for (uint32_t database = 0; database < kv::kDatabaseCount; ++database)
      key_counters.emplace_back(node, gateway.executor(), gateway.clock(), database);
  }

  bool TxnsMayBeLarge() const {
    return gateway.node().cluster_version() >= kv::kVersionWithLargeTxns;
  }
  kv::TxnLimits txn_limits() const { return {*options.limits, TxnsMayBeLarge()}; }

  const ServiceOptions options;
  const CallPolicy policy{.read_kind = kKindOf<kv::redis::ReadCall>,
                          .write_kind = kKindOf<kv::redis::Call>,
                          .timeout = options.timeout,
                          .broken = options.broken};
  InputBudget own_input{256 << 20};
  InputBudget& input = options.input != nullptr ? *options.input : own_input;
  Gateway& gateway;
  MetricsRegistry own_metrics;
  LimitRefusals limit_refusals{gateway.clock(), gateway.logger(),
                               options.metrics != nullptr ? *options.metrics : own_metrics};
  std::map<uint64_t, const Client*> clients;  // by id; outlives the calls of `shards`
  Subscriptions subscriptions{input};
  UserTurns turns{gateway.executor(), gateway.clock()};  // keeps connections alive
  ChannelBus channels;
  // By client, the task that follows its PipelineBatch. It owns the connection, so a batch that
  // kept it would never be freed if the server ended first.
  absl::flat_hash_map<uint64_t, Task> running_batches;
  const std::shared_ptr<ShardCaller> shards;
  Topology topology;
  std::deque<KeyCounter> key_counters;  // by database
  const MonoTime started = gateway.clock().Now();
  Random random{options.seed};
  ScanCursors cursors{random.Below(UINT64_MAX)};
  uint64_t connections = 0;  // ever
  uint64_t commands = 0;
  Traffic traffic;
  scripts::ScriptCache script_cache;
  // Its jobs keep their connections alive, which use the members above.
  scripts::JobRunner jobs{
      *shards,
      policy,
      {options.limits, AnswerInScript, options.sequences, ~options.seed, options.script_limits}};
  BlockedClients blocked{*shards};  // keeps connections alive too
};

// What lies between MULTI and EXEC.
struct Transaction {
  std::vector<Words> commands;
  size_t bytes = 0;    // of all commands, also the refused ones
  size_t memory = 0;   // of `commands`
  size_t reports = 0;  // see IsReport
  bool has_error = false;
};

// The state of one connection that commands can read and change.
struct Client {
  // `joint` is for a call that is one of several parts of a command.
  Caller AsCaller(std::shared_ptr<JointAdmission> joint = nullptr) const {
    return {
        .policy = service.policy, .auth = *auth, .joint = std::move(joint), .keyspace = database};
  }
  // For a write that only this client waits for. The client must outlive the call.
  Caller AsSoleCaller(std::shared_ptr<JointAdmission> joint = nullptr) const {
    Caller caller = AsCaller(std::move(joint));
    caller.hung_up_at = &hung_up_at;
    return caller;
  }
  bool RedirectsByDefault() const { return on_cluster_port || service.options.redirect; }
  // Whether commands on all keys include the range. A client that follows MOVED asks every master.
  bool Covers(const ShardRange& range) const {
    return !redirect || service.topology.MasterOf(range).node == service.topology.self().node;
  }

  // A cluster client that prefers replicas sends READONLY to every node. Release 0.2.0 showed it
  // only the leaders, whose stale reads miss nothing. Where the map sends it to other nodes, this
  // cancels READONLY for good, because the client may keep that map (decision 41).
  void CancelReadOnlyIfListed() {
    if (!redirect && service.topology.may_list_replicas())
      read_level = node::ReadLevel::kLinearizable;
  }

  Service& service;
  const bool on_cluster_port = false;
  const uint64_t id = ++service.connections;
  const MonoTime connected = service.gateway.clock().Now();
  std::shared_ptr<AuthContext> auth;
  std::string name;
  bool resp3 = false;
  bool redirect = RedirectsByDefault();
  node::ReadLevel read_level = node::ReadLevel::kLinearizable;
  bool quits = false;
  // From then on it sends no more, and may never read another reply.
  std::optional<MonoTime> hung_up_at{};
  uint32_t database = 0;  // or kNoDatabase
  std::optional<Transaction> transaction;
  WatchedKeys watched;
  uint32_t watched_database = 0;
  bool watch_failed = false;
  Subscriber subscriber{};
};

// Takes a command's reply. It keeps the connection alive until it has run.
using ReplyTo = absl::AnyInvocable<void(Reply)>;

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_SERVICE_H_
