#include "tests/simulation/cluster/sim_server.h"

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "flotilla/v1/auth.pb.h"
#include "flotilla/v1/kv.pb.h"
#include "flotilla/v1/snapshot.pb.h"
#include "flotilla/v1/watch.pb.h"
#include "tests/simulation/cluster/cluster_host.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

// One node with a user, and what each of its callers has received.
struct ServerWithCallers {
  ServerWithCallers() {
    host.Start(0);
    for (int left = 10; left > 0 && !host.server(0)->core().guard().IsCertain(); --left) Settle();
    v1::ChangeAccessRequest add;
    add.set_change(v1::ACCESS_CHANGE_ADD_USER);
    add.set_user("ada");
    add.set_password("a password");
    Call("AuthService/ChangeAccess", add, {});
    Settle();
  }

  static ClusterHostOptions Options() {
    ClusterHostOptions options;
    options.initial_nodes = 1;
    options.node.initial_shards = 2;
    options.node.log.segment_bytes = 64 << 10;
    options.node.space = node::SpaceLimits(0);
    options.machine.work_delay_mean = std::chrono::microseconds(100);
    return options;
  }

  void Settle() { world.RunFor(std::chrono::seconds(2)); }

  auto Collect(const std::string& name) {
    ++open;
    return [this, name](const std::string& bytes) { received[name] += bytes; };
  }

  std::shared_ptr<SimCall> Call(const std::string& method, const google::protobuf::Message& request,
                                const server::CallerCredentials& login = {.user = "ada",
                                                                          .secret = "a password"}) {
    auto call = host.server(0)->Call("flotilla.v1." + method, login, SimCall::kNoTimeout,
                                     {Collect(method), [this](const auto&) { --open; }});
    call->Send(request);
    return call;
  }

  void Http(const std::string& method, const std::string& target, const std::string& body = "") {
    const auto collect = Collect(target);
    const auto done = [this, collect](int status, const auto&, const std::string& reply) {
      collect(std::to_string(status) + reply);
      --open;
    };
    host.server(0)->Http(method, target, {{"Authorization", "Basic YWRhOmEgcGFzc3dvcmQ="}}, body,
                         done, collect);
  }

  void UseAllPorts() {
    v1::WatchManyRequest many;
    many.add_commands()->set_watch_id(1);
    many.mutable_commands(0)->mutable_create()->set_credit(100);
    v1::WatchRequest& watch = *many.mutable_commands(0)->mutable_create()->mutable_request();
    watch.set_initial_state(true);
    Call("WatchService/WatchMany", many);
    slow_watch = Call("WatchService/Watch", watch);
    slow_watch->SetReading(false);
    Call("AuthService/WhoAmI", v1::WhoAmIRequest());
    Call("KvService/Scan", v1::ScanRequest());
    Call("SnapshotService/Scan", v1::SnapshotScanRequest());
    Http("GET", "/v1/watch/h");
    Http("PUT", "/v1/keys/h", "from-http");
    host.server(0)
        ->ConnectRedis({}, /*to_cluster_port=*/false, {Collect("redis"), [this] { --open; }})
        ->Send(
            "AUTH ada \"a password\"\r\nMSET a 1 b 2\r\nDBSIZE\r\nKEYS *\r\nWATCH "
            "a\r\nMULTI\r\nINCR b\r\nEXEC\r\n"
            "EVAL \"return redis.call('incr', KEYS[1])\" 1 b\r\nQUIT\r\n");
  }

  SimWorld world{1};
  RunRecord record{world};
  SimNetwork network{world, 1};
  ClusterHost host{world, network, record, Options(), {.died = [](NodeIndex) {}}};
  std::map<std::string, std::string> received;
  std::shared_ptr<SimCall> slow_watch;
  int open = 0;
};

TEST(SimServer, AllPortsServeTheSameKeysAndUsers) {
  using testing::HasSubstr;
  ServerWithCallers one;
  one.UseAllPorts();
  one.Settle();
  EXPECT_THAT(one.received["AuthService/WhoAmI"], HasSubstr("ada"));
  EXPECT_THAT(one.received["redis"], testing::EndsWith(":3\r\n:4\r\n+OK\r\n"));
  EXPECT_THAT(one.received["WatchService/WatchMany"], HasSubstr("from-http"));
  EXPECT_EQ(one.received["WatchService/Watch"], "");
  one.slow_watch->SetReading(true);
  one.Http("PUT", "/v1/keys/h", "again");
  one.Settle();
  EXPECT_THAT(one.received["WatchService/Watch"], HasSubstr("again"));
  EXPECT_THAT(one.received["/v1/watch/h"], HasSubstr("again"));
  EXPECT_EQ(one.open, 3) << "the watches";
}

TEST(SimServer, ACrashAfterAnyEventEndsEveryCallAndLeaksNone) {
  bool has_finished = false;
  for (uint64_t events = 0; !has_finished; ++events) {
    ASSERT_LT(events, 2000u);
    ServerWithCallers one;
    one.UseAllPorts();
    for (uint64_t i = 0; i < events; ++i) one.world.Step();
    has_finished = one.open <= 3;
    one.host.machine(0).Kill();
    one.slow_watch->Cancel();
    one.Settle();
    ASSERT_EQ(one.open, 0) << "after " << events << " events";
  }
}

}  // namespace
}  // namespace flotilla::simulation
