// How the Redis port retries writes that expire in the queue of an overloaded shard.
#include <chrono>
#include <utility>
#include <vector>

#include "flotilla/internal/v1/access_policy.pb.h"
#include "tests/server/core/redis_fixture.h"

namespace flotilla::server::redis {
namespace {

using testing::ElementsAre;

class RedisOverloadTest : public RedisFixture {
 protected:
  RedisOverloadTest() {
    guard_.Adopt(Policy::Of(StoredPolicy()));
    Ask(Connect(), "set opens-the-session 1\n");
    node_.on_write = [this](const node::WriteRequest& request, node::WriteDone done) {
      const Duration limit = request.context.deadline - clock_.Now();
      attempts_ms_.push_back(limit / 1ms);
      Answer(node::WriteReply{.error = node::Overloaded("the shard is behind")}, std::move(done),
             refuses_at_once_ ? Duration(0) : limit);
    };
  }

  void WriteAndHangUpAfter(Duration patience) {
    const Connection connection = Connect();
    connection->Receive("set key value\n");
    world_.RunFor(patience);
    connection->OnHangUp();
  }

  std::vector<int64_t> attempts_ms_;
  bool refuses_at_once_ = false;
};

TEST_F(RedisOverloadTest, AClientThatWaitsGetsEverLongerAttempts) {
  const Connection connection = Connect();
  connection->Receive("set key value\n");
  world_.RunFor(4s);
  EXPECT_THAT(attempts_ms_, ElementsAre(1000, 2000, testing::Gt(6000)));
}

TEST_F(RedisOverloadTest, AClientThatHasGivenUpGetsNoRetryAndShortensTheNextAttempts) {
  WriteAndHangUpAfter(300ms);
  world_.RunFor(1s);
  WriteAndHangUpAfter(300ms);
  world_.RunFor(5s);
  WriteAndHangUpAfter(300ms);
  world_.RunFor(5s);
  EXPECT_THAT(attempts_ms_, ElementsAre(1000, 300, 1000));
}

TEST_F(RedisOverloadTest, ABriefRefusalDoesNotLoseTheWriteOfAClientThatReadsNoReplies) {
  refuses_at_once_ = true;
  WriteAndHangUpAfter(0ms);
  world_.RunFor(500ms);
  EXPECT_GT(attempts_ms_.size(), 1U);
}

}  // namespace
}  // namespace flotilla::server::redis
