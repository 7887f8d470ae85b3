// Ports carry the callers' requests to the gRPC, Redis and HTTP ports of the simulated servers.
// Callers live in the world, so they survive the death of a node, and then get an unknown outcome.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_PORTS_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_PORTS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "tests/simulation/cluster/sim_server.h"
#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/store/model/redis_model.h"

namespace flotilla::v1 {
class PipelineOperation;
class PipelineResult;
}  // namespace flotilla::v1

namespace flotilla::simulation::store {

// What a caller shows: a secret if it has one, else a certificate, or nothing without a user.
struct Login {
  static std::string PasswordOf(const std::string& user) { return "the password of " + user; }

  std::string user;
  uint64_t token = 0;  // 0: the secret is the password
  std::string secret;
  WallTime end = WallTime::max();
};

struct Endpoint {
  NodeIndex node = 0;
  Login login;
  bool is_cluster_port = false;  // of Redis
  uint32_t database = 0;
};

// One connection, with one pipeline at a time.
class RedisClient : public std::enable_shared_from_this<RedisClient> {
 public:
  using Replies = std::vector<std::string>;

  RedisClient(ClusterRun& run, bool resp3) : run_(run), resp3_(resp3) {}

  // `done` gets a reply for each command. Those that a broken connection has lost are UNKNOWN.
  void Send(const std::vector<Words>& commands, std::function<void(const Replies&)> done);
  void Close();
  bool is_open() const { return connection_ != nullptr; }
  bool resp3() const { return resp3_; }

  // For a subscriber. It gets the messages of channels, which are no replies.
  std::function<void(const std::string&)> on_message;

  uint32_t database = 0;  // that it has selected

 private:
  friend class Ports;
  void TakeMessages();
  void TakeReplies();

  ClusterRun& run_;
  const bool resp3_;
  std::shared_ptr<SimRedisConnection> connection_;
  std::string received_;
  std::vector<Words> commands_;
  Replies replies_;
  std::function<void(const Replies&)> done_;
};

class Ports {
 public:
  using OnResult = std::function<void(const v1::PipelineResult&)>;

  // The run outlives the ports.
  explicit Ports(ClusterRun& run) : run_(run), random_(run.world.Stream("ports")) {}

  // Callers give up their requests to these nodes, and no longer reach them.
  void Avoid(std::set<NodeIndex> nodes);
  const std::set<NodeIndex>& avoided() const { return avoided_; }
  // Returns null if the node is down or avoided.
  SimServer* ServerAt(NodeIndex node) const {
    return avoided_.contains(node) ? nullptr : run_.host->server(node);
  }

  // Sends a unary call, or uses the Pipeline that all callers with this endpoint share. The request
  // and its answer are delayed, at times for long.
  void Send(const Endpoint& to, const v1::PipelineOperation& operation, OnResult done);
  // `method` is like "KvService/Put". These two return null if the node is down, and end later.
  std::shared_ptr<SimCall> Open(const Endpoint& to, const std::string& method,
                                SimCall::Events events);
  std::shared_ptr<SimExchange> Http(const Endpoint& to, const std::string& method,
                                    const std::string& target, HttpHeaders headers,
                                    const std::string& body, const HttpDone& done,
                                    std::function<void(std::string)> on_part = nullptr);
  // `done` gets all responses of a call with one request.
  void Call(const Endpoint& to, const std::string& method, const google::protobuf::Message& request,
            std::function<void(const grpc::Status&, const std::vector<std::string>&)> done);
  // The client has yet to send its secret and to choose its protocol.
  std::shared_ptr<RedisClient> Connect(const Endpoint& to, bool resp3);

 private:
  struct Pipeline {
    std::shared_ptr<SimCall> call;
    std::map<uint64_t, OnResult> pending;
  };

  Duration DrawDelay();
  // Returns false if the operation has no unary call.
  bool SendUnary(const Endpoint& to, const v1::PipelineOperation& operation, const OnResult& done);
  void SendInPipeline(const Endpoint& to, const v1::PipelineOperation& operation,
                      const OnResult& done);

  ClusterRun& run_;
  Random random_;
  std::map<std::tuple<NodeIndex, std::string, std::string>, Pipeline> pipelines_;
  uint64_t operations_ = 0;
  std::set<NodeIndex> avoided_;
};

// One mark for each operation, gRPC method and Redis command of the server, which the ports set
// when it has been served. A sweep fails if the callers never send one of them.
std::vector<std::string> MarksOfAllOperations();

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_PORTS_H_
