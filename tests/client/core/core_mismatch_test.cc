// What the core does when its TLS settings do not match those of some nodes.
#include <chrono>

#include "tests/client/core/core_fixture.h"
#include <gtest/gtest.h>

namespace flotilla::client {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class CoreMismatchTest : public CoreTest {};

TEST_F(CoreMismatchTest, CallsFailAtOnceAndWorkAgainAfterTheFix) {
  cluster_.mismatched = {"a", "b", "c"};
  const MonoTime start = time_.Now();
  auto put = Run(Put{"k", "v"});
  EXPECT_LT(put->at - start, milliseconds(100));
  EXPECT_EQ(put->status().code(), StatusCode::kUnavailable);
  EXPECT_EQ(put->status().reason(), reason::kHandshakeFailed);
  EXPECT_EQ(put->status().outcome(), Outcome::kNotApplied);
  cluster_.mismatched.clear();
  EXPECT_TRUE(Run(Put{"k", "v"})->ok());
}

TEST_F(CoreMismatchTest, ANodeThatIsDownDoesNotDelayTheError) {
  cluster_.mismatched = {"a", "b"};
  cluster_.Kill("c");
  const MonoTime start = time_.Now();
  auto get = Run(Get{"k"});
  EXPECT_LT(get->at - start, milliseconds(100));
  EXPECT_EQ(get->status().reason(), reason::kHandshakeFailed);
}

TEST_F(CoreMismatchTest, OneGoodNodeIsEnough) {
  cluster_.mismatched = {"a", "b"};
  cluster_.leader = "c";
  EXPECT_TRUE(Run(Put{"k", "v"})->ok());
}

TEST_F(CoreMismatchTest, ACallOutlastsARestartBesideAMisconfiguredNode) {
  options_.endpoints = {"a", "b"};
  cluster_.mismatched = {"b"};
  cluster_.Kill("a");
  auto brief = Run(Put{"k", "v"}, seconds(1));
  EXPECT_EQ(brief->status().reason(), reason::kHandshakeFailed) << "named at the deadline";
  auto put = Begin(Put{"k", "v"});
  time_.RunFor(seconds(2));
  cluster_.Revive("a");
  ASSERT_TRUE(time_.RunUntil([&] { return put->done(); }));
  EXPECT_TRUE(put->ok());
}

TEST_F(CoreMismatchTest, OldFindingsDoNotCount) {
  cluster_.mismatched = {"a", "b", "c"};
  ASSERT_FALSE(Run(Get{"k"})->ok());
  time_.RunFor(seconds(10));
  cluster_.mismatched = {"a"};
  cluster_.leader = "c";
  EXPECT_TRUE(Run(Put{"k", "v"})->ok());
}

TEST_F(CoreMismatchTest, AWriteThatWasSentKeepsItsUnknownOutcome) {
  WarmUp();
  cluster_.mismatched = {"a", "b", "c"};
  cluster_.BreakAfterNextApply();
  auto put = Run(Put{"k", "v"}, seconds(2));
  EXPECT_EQ(cluster_.ValueOf("k"), "v");
  EXPECT_EQ(put->status().outcome(), Outcome::kUnknown);
  EXPECT_EQ(put->status().reason(), reason::kHandshakeFailed);
}

}  // namespace
}  // namespace flotilla::client
