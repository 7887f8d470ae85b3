// A GuardedPort is the access control of one node process, put together as flotillad does it, with
// a gateway for its callers. They show certificates or tokens, so no password is ever hashed.
#ifndef FLOTILLA_TESTS_SIMULATION_USERS_GUARDED_PORT_H_
#define FLOTILLA_TESTS_SIMULATION_USERS_GUARDED_PORT_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/background_pool.h"
#include "base/metrics.h"
#include "server/access/policy_editor.h"
#include "server/gateway/gateway.h"
#include "server/gateway/shard_caller.h"
#include "tests/simulation/machine/sim_machine.h"

namespace flotilla::v1 {
class PipelineOperation;
class PipelineResult;
}  // namespace flotilla::v1

namespace flotilla::simulation {

// What a caller shows: a token if it has one, else a certificate, or nothing without a user.
struct Login {
  std::string user;
  uint64_t token = 0;
  std::string secret;
  WallTime end = WallTime::max();
};

// It lives on the machine's executor. Its owner destroys it once the process has died.
class GuardedPort {
 public:
  GuardedPort(SimMachine& machine, Duration max_age, Random random);

  node::Authorizer& authorizer() { return guard_; }
  // Begins to watch the policy. The calls below need this.
  void Attach(node::Node& node);

  // Each login keeps its connection, so that changes must reach connections that are open.
  void Call(const Login& login, v1::PipelineOperation operation,
            std::function<void(const v1::PipelineResult&)> done);
  void CallRedis(const Login& login, kv::redis::Call call,
                 std::function<void(const v1::PipelineResult&)> done);
  void Change(const Login& login, const v1::ChangeAccessRequest& request,
              std::function<void(const absl::Status&, const v1::ChangeAccessResponse&)> done);

 private:
  class Pool final : public BackgroundPool {
   public:
    explicit Pool(std::unique_ptr<Sequence> sequence) : sequence_(std::move(sequence)) {}
    void Run(Task job) override {
      sequence_->Run(std::move(job), [] {});
    }
    void Sleep(Duration) override {}
    void Settle() override {}

   private:
    const std::unique_ptr<Sequence> sequence_;
  };

  std::shared_ptr<server::AuthContext> Identify(const Login& login);

  SimMachine& machine_;
  Random random_;
  NullLogger logger_;
  Pool pool_;
  server::Guard guard_;
  MetricsRegistry registry_;
  server::RequestMetrics metrics_{registry_};
  const server::RequestCodec codec_{server::RequestOptions()};
  std::optional<server::SystemRows> rows_;
  std::optional<server::PolicyWatch> watch_;
  std::optional<server::PolicyEditor> editor_;
  std::optional<server::Gateway> gateway_;
  const server::CallPolicy redis_policy_{.read_kind = server::kKindOf<kv::redis::ReadCall>,
                                         .write_kind = server::kKindOf<kv::redis::Call>,
                                         .timeout = std::chrono::seconds(2)};
  std::shared_ptr<server::ShardCaller> shards_;
  std::map<std::pair<std::string, uint64_t>, std::shared_ptr<server::AuthContext>> connections_;
};

// By machine; null where no process runs.
using GuardedPorts = std::vector<std::unique_ptr<GuardedPort>>;

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_USERS_GUARDED_PORT_H_
