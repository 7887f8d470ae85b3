// A KeyPort carries KeyCommands into one node process, in the Redis protocol or as native requests.
#ifndef FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_PORT_H_
#define FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_PORT_H_

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/logger.h"
#include "base/metrics.h"
#include "server/redis/connection.h"
#include "tests/simulation/expiry/key_judge.h"
#include "tests/simulation/machine/sim_machine.h"

namespace flotilla::simulation {

struct ExpiringKey {
  std::string name;
  bool is_hash = false;
};

std::vector<std::string> RedisWords(const ExpiringKey& key, const KeyCommand& command);
bool HasNativeForm(const ExpiringKey& key, const KeyCommand& command);

// Its owner destroys it when the process has died. Calls under way then stay unanswered.
class KeyPort {
 public:
  using Done = std::function<void(const std::vector<KeyAnswer>&)>;

  KeyPort(SimMachine& machine, node::Node& node, Duration timeout);

  // Sends one pipeline on the caller's connection. A caller has one under way at most.
  void SendRedis(size_t caller, const ExpiringKey& key, const std::vector<KeyCommand>& commands,
                 Done done);
  // A get becomes a scan of the key's range, and kExists a count. Writes go without a session.
  void SendNative(const ExpiringKey& key, const KeyCommand& command, Done done);

 private:
  struct Connection {
    std::unique_ptr<server::redis::RedisConnection> protocol;
    // Work under way shares this pointer. It owns nothing, so a death ends the connection at
    // once.
    std::shared_ptr<server::redis::RedisConnection> shared;
    size_t awaited = 0;
    Done done;
  };

  static void TakeReplies(Connection& connection);
  void Write(const std::string& key, const KeyCommand& command, Done done);
  void Scan(const std::string& key, bool count_only, Done done);
  MonoTime Deadline() { return gateway_.clock().Now() + service_.options.timeout; }

  node::Node& node_;
  NullLogger logger_;
  MetricsRegistry registry_;
  server::RequestMetrics metrics_{registry_};
  server::Gateway gateway_;
  server::redis::Service service_;
  std::map<size_t, Connection> connections_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_PORT_H_
