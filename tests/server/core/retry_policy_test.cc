#include "node/api/retry_policy.h"

#include <string>
#include <vector>

#include "base/metrics.h"
#include "client/calls/server_error.h"
#include "flotilla/v1/error.pb.h"
#include "node/api/errors.h"
#include "server/core/gateway/request_metrics.h"
#include <gtest/gtest.h>

namespace flotilla::server {
namespace {

std::vector<node::Reason> AllReasons() {
  std::vector<node::Reason> reasons;
  for (size_t i = 1; i < node::kReasonCount; ++i) reasons.push_back(static_cast<node::Reason>(i));
  return reasons;
}

TEST(RetryPolicy, EveryReasonHasThePublicNumberOfItsName) {
  ASSERT_GT(node::kReasonCount, static_cast<size_t>(node::Reason::kQuotaExceeded));
  for (const node::Reason reason : AllReasons()) {
    EXPECT_EQ(v1::Reason_Name(node::FactsOf(reason).public_number),
              "REASON_" + std::string(ToString(reason)));
  }
  EXPECT_EQ(node::FactsOf(node::Reason::kNone).public_number, v1::REASON_INTERNAL);
}

TEST(RetryPolicy, TheClientLibraryFollowsTheSameRule) {
  // The library reports a lost session. ClientCore::Refused makes an exception for one that a shard
  // has inherited.
  constexpr node::RetryPolicy kLibrary = {.is_idempotent = true,
                                          .leaves_node = true,
                                          .reroutes = true,
                                          .backs_off = true,
                                          .awaits_rate_limit = true,
                                          .opens_session_of_child = true};
  for (const node::Reason reason : AllReasons()) {
    const node::ReasonFacts facts = node::FactsOf(reason);
    const client::ServerError error{.reason = static_cast<client::Reason>(facts.public_number)};
    EXPECT_EQ(client::RemedyFor(error) != client::Remedy::kGiveUp,
              node::Allows(kLibrary, facts.recovery))
        << facts.name;
  }
}

TEST(RetryPolicy, OnlyAnIdempotentRequestIsRetriedAfterAnUnknownOutcome) {
  const node::Error unknown = node::LeadershipLost(node::Outcome::kUnknown);
  EXPECT_FALSE(node::MayRetry(unknown, {.reroutes = true}));
  EXPECT_TRUE(node::MayRetry(unknown, {.is_idempotent = true, .reroutes = true}));
  EXPECT_TRUE(node::MayRetry(node::LeadershipLost(node::Outcome::kNotApplied), {.reroutes = true}));
}

TEST(RetryPolicy, AReasonOfANewerPeerIsCountedAndNotRetried) {
  node::Error error = node::NoLeader();
  error.reason = static_cast<node::Reason>(200);
  EXPECT_FALSE(node::MayRetry(error, {.reroutes = true}));
  MetricsRegistry registry;
  RequestMetrics metrics(registry);
  metrics.CountAnswer(kKindOf<kv::Get>, Duration(1), error);
  EXPECT_EQ(metrics.Sum().failures, 1U);
}

}  // namespace
}  // namespace flotilla::server
