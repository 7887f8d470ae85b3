// What bounds the memory of gRPC's input: the count of fields, and the estimate of what is held.
#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/check.h"
#include "base/posix/posix_clock.h"
#include "flotilla/v1/cluster.pb.h"
#include "flotilla/v1/kv.pb.h"
#include "google/protobuf/io/zero_copy_stream_impl_lite.h"
#include "grpc/grpc.h"
#include "gtest/gtest.h"
#include "server/core/access/input_budget.h"
#include "server/core/rpc/field_count.h"
#include "server/core/rpc/rpc_service.h"
#include "server/network/rpc/connection_input.h"
#include "server/network/rpc/grpc_loop.h"
#include "server/network/rpc/input_watch.h"

namespace flotilla::server {
namespace {

template <typename Message>
std::optional<size_t> FieldsIn(const std::string& bytes, size_t most = 1000) {
  google::protobuf::io::ArrayInputStream stream(bytes.data(), static_cast<int>(bytes.size()), 3);
  return CountFields(*Message::descriptor(), stream, most);
}

TEST(CountFields, CountsNestedPackedAndUnknownFieldsButNotTheInsideOfAValue) {
  v1::PipelineRequest request;
  v1::BatchGetRequest& get = *request.add_operations()->mutable_batch_get();
  for (int i = 0; i < 10; ++i) get.add_keys("\x12\x01k");
  EXPECT_EQ(FieldsIn<v1::PipelineRequest>(request.SerializeAsString()), 12);
  v1::ChangeMembershipRequest change;
  for (int i = 0; i < 10; ++i) change.add_remove_node_ids(1);
  EXPECT_EQ(FieldsIn<v1::ChangeMembershipRequest>(change.SerializeAsString()), 11);
  EXPECT_EQ(FieldsIn<v1::GetRequest>("\x78\x01\x78\x01"), 2);
}

TEST(CountFields, StopsAtTheLimit) {
  v1::PipelineRequest request;
  for (int i = 0; i < 100; ++i) request.add_operations();
  EXPECT_EQ(FieldsIn<v1::PipelineRequest>(request.SerializeAsString(), 5), 6);
}

TEST(CountFields, RefusesMalformedBytes) {
  for (const char* bytes : {"\x12\x05k", "\x78", "\x7b\x7c", "\x12\xff\xff\xff\xff\xff\x01"}) {
    EXPECT_EQ(FieldsIn<v1::GetRequest>(bytes), std::nullopt);
  }
}

class ConnectionInputTest : public testing::Test {
 protected:
  static constexpr size_t kMessageMax = 16 << 20;

  void Receive(uint64_t bytes, Duration during = std::chrono::milliseconds(25)) {
    traffic_.received += bytes;
    now_ += during;
    input_.Update(traffic_, now_);
  }

  MonoTime now_{std::chrono::seconds(1000)};
  SocketTraffic traffic_;
  ConnectionInput input_{kMessageMax, now_};
};

TEST_F(ConnectionInputTest, TheLargestMessageFitsAndIsHeldUntilItIsDelivered) {
  input_.OnCallBegun();
  Receive(kMessageMax + kMessageMax / 500);
  EXPECT_GT(input_.held(), kMessageMax);
  EXPECT_LE(input_.held(), input_.limit());
  input_.OnMessage(kMessageMax);
  input_.OnCallEnded();
  Receive(0);
  EXPECT_EQ(input_.held(), 0);
}

TEST_F(ConnectionInputTest, SmallAnonymousCallsDoNotHideALargeMessage) {
  input_.OnCallBegun();
  for (int i = 0; i < 20'000; ++i) {
    input_.OnCallBegun();
    input_.OnMessage(0);
    input_.OnCallEnded();
    Receive(1000);
  }
  EXPECT_GT(input_.held(), input_.limit());
}

TEST_F(ConnectionInputTest, OverheadNeverAddsUp) {
  input_.LogIn();
  input_.OnCallBegun();
  for (int i = 0; i < 1000; ++i) {
    input_.OnCallBegun();
    input_.OnMessage(20);
    input_.OnCallEnded();
    traffic_.sent += 4 << 20;
    Receive(20 + 4000 + 20'000);  // with headers and window updates
    Receive(80, std::chrono::seconds(5));
    ASSERT_EQ(input_.held(), 0);
  }
}

TEST_F(ConnectionInputTest, ACancelledUploadIsForgottenWithWhatWasUnderWay) {
  input_.LogIn();
  input_.OnCallBegun();
  Receive(8 << 20);
  input_.OnDropped();
  input_.OnCallEnded();
  Receive(0);
  Receive(4 << 20);
  EXPECT_EQ(input_.held(), 0);
  Receive(0, std::chrono::seconds(2));
  Receive(4 << 20);
  EXPECT_GT(input_.held(), 3 << 20);
}

TEST_F(ConnectionInputTest, HealthChecksNeverAddUp) {
  for (const size_t watches : {0, 1}) {
    if (watches > 0) input_.OnCallBegun();
    for (int i = 0; i < 1000; ++i) {
      input_.OnCallBegun();
      input_.OnMessage(0);
      input_.OnCallEnded();
      Receive(400, std::chrono::milliseconds(watches > 0 ? 250 : 25));
    }
    EXPECT_EQ(input_.held(), watches * kOpenCallBytes);
  }
}

TEST_F(ConnectionInputTest, StreamsThatEndDoNotHideALargeMessage) {
  input_.LogIn();
  input_.OnCallBegun();
  for (int i = 0; i < 20; ++i) {
    input_.OnCallBegun();
    input_.OnDropped();
    input_.OnCallEnded();
    Receive(4 << 20);
  }
  EXPECT_GT(input_.held(), input_.limit());
}

// The test reads the sockets in gRPC's place. Until Sweep, the loop looks stalled to the watch.
class InputWatchTest : public testing::Test {
 protected:
  struct Link {
    int client;
    std::shared_ptr<WatchedConnection> watched;
  };

  ~InputWatchTest() override {
    for (const int fd : sockets_) ::close(fd);
  }

  Link Connect(bool logs_in) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    auto* const name = reinterpret_cast<sockaddr*>(&address);
    socklen_t size = sizeof(address);
    const int listener = sockets_.emplace_back(::socket(AF_INET, SOCK_STREAM, 0));
    const int client = sockets_.emplace_back(::socket(AF_INET, SOCK_STREAM, 0));
    FLOTILLA_CHECK(::bind(listener, name, size) == 0 && ::listen(listener, 1) == 0);
    FLOTILLA_CHECK(::getsockname(listener, name, &size) == 0 && ::connect(client, name, size) == 0);
    watch_->Add(sockets_.emplace_back(::accept(listener, name, &size)));
    Link link{client, watch_->Find("ipv4:127.0.0.1:" + std::to_string(ntohs(address.sin_port)))};
    FLOTILLA_CHECK(link.watched != nullptr);
    if (logs_in) watch_->LogIn(*link.watched);
    return link;
  }

  // Returns false if the connection is reset.
  static bool Transfer(const Link& link, size_t bytes) {
    std::string piece(8 << 10, 'x');
    for (size_t sent = 0; sent < bytes; sent += piece.size()) {
      if (::send(link.client, piece.data(), piece.size(), MSG_NOSIGNAL) <= 0) return false;
      if (::recv(link.watched->fd, piece.data(), piece.size(), MSG_WAITALL) <= 0) return false;
    }
    return true;
  }

  // Returns the budget's use after the first sweep.
  size_t Sweep() {
    const auto used = std::make_shared<std::promise<size_t>>();
    std::future<size_t> result = used->get_future();
    watch_->Start();
    loop_.executor().Post([this, used] { used->set_value(budget_.used()); });
    return result.get();
  }

  static bool AwaitReset(const Link& link) {
    pollfd reset{.fd = link.client, .events = POLLIN, .revents = 0};
    return ::poll(&reset, 1, 60'000) == 1;
  }

  PosixClock clock_;
  InputBudget budget_{8 << 20};
  GrpcLoop loop_{clock_, "test"};
  std::shared_ptr<InputWatch> watch_ = std::make_shared<InputWatch>(loop_, &budget_, 1 << 20);
  std::vector<int> sockets_;
};

TEST_F(InputWatchTest, ALoginRaisesTheCeilingWhileTheLoopStalls) {
  const Link user = Connect(/*logs_in=*/true);
  const Link stranger = Connect(/*logs_in=*/false);
  ASSERT_TRUE(Transfer(user, 3 << 20));
  Transfer(stranger, 3 << 20);
  ASSERT_TRUE(AwaitReset(stranger));
  watch_.reset();  // waits until the guard has looked at all sockets
  EXPECT_TRUE(Transfer(user, 1));
}

TEST_F(InputWatchTest, UnreadInputLeavesAQuarterOfTheBudget) {
  const Link larger = Connect(/*logs_in=*/true);
  const Link smaller = Connect(/*logs_in=*/true);
  ASSERT_TRUE(Transfer(larger, 4 << 20) && Transfer(smaller, 3 << 20));
  ASSERT_LE(Sweep(), 3 << 20);
  EXPECT_TRUE(AwaitReset(larger));
  EXPECT_TRUE(Transfer(smaller, 1));
}

TEST_F(InputWatchTest, APendingReadGivesWayBeforeASocketIsReset) {
  grpc_channel* const channel = grpc_lame_client_channel_create("", GRPC_STATUS_UNKNOWN, "");
  grpc_call* const call = grpc_channel_create_call(
      channel, nullptr, GRPC_PROPAGATE_DEFAULTS, loop_.queue()->cq(),
      grpc_slice_from_static_string("/a/b"), nullptr, gpr_inf_future(GPR_CLOCK_REALTIME), nullptr);
  const Link throttled = Connect(/*logs_in=*/true);
  const Link reader = Connect(/*logs_in=*/true);
  reader.watched->reading.insert(call);
  EXPECT_TRUE(Transfer(throttled, 5 << 20) && Transfer(reader, 4 << 20));
  const size_t used = Sweep();
  EXPECT_GT(used, 4 << 20);
  EXPECT_LE(used, 5 << 20);
  EXPECT_TRUE(Transfer(throttled, 1) && Transfer(reader, 1));
  grpc_call_unref(call);
  grpc_channel_destroy(channel);
}

}  // namespace
}  // namespace flotilla::server
