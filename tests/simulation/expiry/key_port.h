// A KeyPort carries KeyCalls into one node process, in the Redis protocol or as native requests.
#ifndef FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_PORT_H_
#define FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_PORT_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/logger.h"
#include "base/metrics.h"
#include "server/redis/connection.h"
#include "tests/simulation/expiry/key_call.h"
#include "tests/simulation/machine/sim_machine.h"

namespace flotilla::simulation {

// Its owner destroys it when the process has died. Calls under way then stay unanswered.
class KeyPort {
 public:
  using Done = std::function<void()>;

  KeyPort(SimMachine& machine, node::Node& node, const kv::Limits& limits, Duration timeout);

  // Fills in the call's replies, or the fate and result of its native step. The call stays where it
  // is until then. A connection has one call under way at most.
  void Send(KeyCall& call, Done done);

 private:
  struct Connection {
    std::unique_ptr<server::redis::RedisConnection> protocol;
    // Work under way shares this pointer. It owns nothing, so a death ends the connection at
    // once.
    std::shared_ptr<server::redis::RedisConnection> shared;
    std::string received;
    bool awaits_hello = false;
    KeyCall* call = nullptr;
    Done done;
  };

  void SendRedis(KeyCall& call, Done done);
  void Transmit(Connection& connection, const std::vector<KeyWords>& commands);
  void TakeReplies(Connection& connection);
  void Write(KeyCall& call, Done done);
  void Read(KeyStep& step, Done done);
  MonoTime Deadline() { return gateway_.clock().Now() + service_.options.timeout; }

  node::Node& node_;
  NullLogger logger_;
  MetricsRegistry registry_;
  server::RequestMetrics metrics_{registry_};
  server::Gateway gateway_;
  server::redis::Service service_;
  const std::shared_ptr<server::AuthContext> auth_ =
      std::make_shared<server::AuthContext>(nullptr, server::CallerCredentials());
  std::map<uint64_t, Connection> connections_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_PORT_H_
