// The ports of one simulated server process. They bring gRPC calls, Redis connections and HTTP
// requests to the ServerCore that flotillad runs, without a network in between.
//
// Every method may be called from any event of the world, and posts its work to the process's
// executor. Callbacks run in later events, never inside a method or inside the server's code. When
// the process dies, everything that is open gets its last callback, and its handle does nothing
// from then on. Dropping a handle ends nothing. The callbacks are destroyed after the last one has
// run, so they may own their handle.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_SIM_SERVER_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_SIM_SERVER_H_

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "google/protobuf/message.h"
#include "grpcpp/support/status.h"
#include "server/core/access/auth_context.h"
#include "server/core/server_core.h"
#include "tests/simulation/machine/sim_machine.h"
#include "tests/simulation/machine/sim_world.h"

namespace flotilla::v1 {
class Error;
}  // namespace flotilla::v1

namespace flotilla::simulation {

// The client's end of a call, a connection or a request.
class SimExchange {
 public:
  virtual ~SimExchange() = default;

  // While the client does not read, it gets no output, and the server's write stays pending.
  virtual void SetReading(bool is_reading) = 0;
  // The client goes away. It gets no more output, but it does get the last callback.
  virtual void Cancel() = 0;
};

class SimCall : public virtual SimExchange {
 public:
  struct Events {
    std::function<void(std::string bytes)> on_message;
    // Runs once. Besides the server's statuses, there are CANCELLED, DEADLINE_EXCEEDED, and
    // UNAVAILABLE for the death of the process.
    std::function<void(const grpc::Status&)> on_end;
  };

  static constexpr Duration kNoTimeout = Duration::max();

  void Send(const google::protobuf::Message& message) { SendBytes(message.SerializeAsString()); }
  virtual void SendBytes(std::string message) = 0;
  virtual void CloseSend() = 0;
};

// Returns the error in the details of a status. A status without one gives its code and message,
// with OUTCOME_UNKNOWN and no reason.
v1::Error ErrorOfStatus(const grpc::Status& status);

class SimRedisConnection : public virtual SimExchange {
 public:
  struct Events {
    std::function<void(std::string bytes)> on_bytes;
    std::function<void()> on_close;  // runs once, whichever side closes
  };

  virtual void Send(std::string bytes) = 0;
  // As on a socket, the commands that have been sent still run.
  void Close() { Cancel(); }
};

using HttpHeaders = std::map<std::string, std::string>;
// Runs once. The status is 0 if the process has died or the request was cancelled.
using HttpDone = std::function<void(int status, HttpHeaders headers, std::string body)>;

class SimServer {
 public:
  // `core` has been started.
  static std::unique_ptr<SimServer> Create(SimWorld& world, SimMachine& machine,
                                           server::ServerCore& core);
  // Its owner calls OnDeath, destroys the core, and then destroys this object, which checks that
  // the core has leaked no call, connection or request.
  virtual void OnDeath() = 0;
  virtual ~SimServer() = default;

  // All clients give up, as if the process had died. The server is not told.
  virtual void LoseClients() = 0;

  virtual server::ServerCore& core() = 0;

  // The names of all gRPC methods, such as "flotilla.v1.KvService/Put".
  virtual std::vector<std::string> Methods() const = 0;
  virtual std::shared_ptr<SimCall> Call(std::string method, server::CallerCredentials credentials,
                                        Duration timeout, SimCall::Events events) = 0;

  // Uses the address and the certified user of `credentials`. A secret is sent with AUTH or HELLO.
  virtual std::shared_ptr<SimRedisConnection> ConnectRedis(server::CallerCredentials credentials,
                                                           bool to_cluster_port,
                                                           SimRedisConnection::Events events) = 0;

  // `target` is the encoded path and query. Content-Length is added. The parts of a body that goes
  // on, as a watch's does, come through `on_part`, and `done` then gets an empty body.
  virtual std::shared_ptr<SimExchange> Http(
      const std::string& method, const std::string& target, const HttpHeaders& headers,
      std::string body, HttpDone done, std::function<void(std::string part)> on_part = nullptr) = 0;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_SIM_SERVER_H_
