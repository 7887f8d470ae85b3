// What the Redis connections of one node share, and what each has to itself. All of it lives on
// the node's executor.
#ifndef FLOTILLA_SERVER_REDIS_SERVICE_H_
#define FLOTILLA_SERVER_REDIS_SERVICE_H_

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "server/access/input_budget.h"
#include "server/gateway/shard_caller.h"
#include "server/redis/scan_cursors.h"
#include "server/redis/topology.h"
#include "server/redis/vocabulary.h"

namespace flotilla::server::redis {

// About what a call to a shard takes while it is under way, besides its keys and values.
inline constexpr size_t kCallBytes = 1 << 10;

struct ServiceOptions {
  std::string address;  // as advertised
  std::string version;
  kv::Limits limits;
  Duration timeout = std::chrono::seconds(10);
  bool redirect = false;
  uint64_t seed = 0;
  BrokenPromises broken;
  InputBudget* input = nullptr;  // outlives the service; null: the service has its own
};

struct Client;

struct Service {
  Service(const node::Node& node, std::shared_ptr<ShardCaller> shard_caller, ServiceOptions given)
      : options(std::move(given)),
        gateway(shard_caller->gateway()),
        shards(std::move(shard_caller)),
        topology(node, shards->ranges(), gateway.clock(), options.address) {}

  const ServiceOptions options;
  const CallPolicy policy{.read_kind = kKindOf<kv::redis::ReadCall>,
                          .write_kind = kKindOf<kv::redis::Call>,
                          .timeout = options.timeout,
                          .broken = options.broken};
  InputBudget own_input{256 << 20};
  InputBudget& input = options.input != nullptr ? *options.input : own_input;
  Gateway& gateway;
  std::map<uint64_t, const Client*> clients;  // by id; outlives the calls of `shards`
  const std::shared_ptr<ShardCaller> shards;
  Topology topology;
  const MonoTime started = gateway.clock().Now();
  Random random{options.seed};
  ScanCursors cursors{random.Below(UINT64_MAX)};
  uint64_t connections = 0;  // ever
  uint64_t commands = 0;
};

// What lies between MULTI and EXEC.
struct Transaction {
  std::vector<Words> commands;
  size_t bytes = 0;       // of all commands, also the refused ones
  size_t kept_bytes = 0;  // of `commands`
  bool has_error = false;
};

// The state of one connection that commands can read and change.
struct Client {
  // `joint` is for a call that is one of several parts of a command.
  Caller AsCaller(std::shared_ptr<JointAdmission> joint = nullptr) const {
    return {service.policy, *auth, std::move(joint)};
  }

  Service& service;
  const uint64_t id = ++service.connections;
  const MonoTime connected = service.gateway.clock().Now();
  std::shared_ptr<AuthContext> auth;
  std::string name;
  bool resp3 = false;
  bool redirect = service.options.redirect;
  node::ReadLevel read_level = node::ReadLevel::kLinearizable;
  bool quits = false;
  std::optional<Transaction> transaction;
  std::vector<kv::redis::WatchedKey> watched;
  bool watch_failed = false;
};

// Takes a command's reply. It keeps the connection alive until it has run.
using ReplyTo = absl::AnyInvocable<void(Reply)>;

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_REDIS_SERVICE_H_
