// What bounds the memory of gRPC's input: the count of fields, and the estimate of what is held.
#include <chrono>
#include <optional>
#include <string>

#include "flotilla/v1/cluster.pb.h"
#include "flotilla/v1/kv.pb.h"
#include "google/protobuf/io/zero_copy_stream_impl_lite.h"
#include "gtest/gtest.h"
#include "server/rpc/connection_input.h"
#include "server/rpc/field_count.h"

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

}  // namespace
}  // namespace flotilla::server
