// The hints for failures that a test cannot easily cause on real nodes.
// tests/integration/cli/test_cli.py checks the others against the real messages.
#include "cli/io/next_step.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::cli {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

TEST(NextStep, FitsTheReason) {
  const auto step = [](StatusCode code, const char* why) {
    return NextStepFor(Status(code, "because", why), "put");
  };
  EXPECT_THAT(step(StatusCode::kResourceExhausted, "DISK_FULL"), HasSubstr("disk space"));
  EXPECT_THAT(step(StatusCode::kResourceExhausted, "RATE_LIMITED"), HasSubstr("more slowly"));
  EXPECT_THAT(step(StatusCode::kResourceExhausted, "QUOTA_EXCEEDED"), HasSubstr("quotas"));
  EXPECT_THAT(step(StatusCode::kUnavailable, "NOT_READY"), Not(HasSubstr("--timeout")));
  EXPECT_THAT(step(StatusCode::kDataLoss, "REPLICA_FAILED"), HasSubstr("disk-failures.md"));
  EXPECT_THAT(step(StatusCode::kInternal, "INTERNAL"), HasSubstr("logs"));
  EXPECT_THAT(step(StatusCode::kUnavailable, "HANDSHAKE_FAILED"), HasSubstr("--certs"));
  EXPECT_EQ(step(StatusCode::kInvalidArgument, "INVALID_REQUEST"), "flotilla put --help");
}

TEST(NextStep, WarnsOfAnUnknownOutcomeWhateverTheReason) {
  Status::Fields fields;
  fields.code = StatusCode::kUnavailable;
  fields.reason = reason::kNoLeader;
  fields.outcome = Outcome::kUnknown;
  EXPECT_THAT(NextStepFor(Status(fields), "incr"),
              AllOf(HasSubstr("before you repeat it"), HasSubstr("majority")));
}

TEST(NextStep, IgnoresTheWordsInAKey) {
  const Status denied(StatusCode::kPermissionDenied, "may not read \"TLS certificate, page token\"",
                      "PERMISSION_DENIED");
  EXPECT_THAT(NextStepFor(denied, "get"), HasSubstr("grant you a role"));
}

}  // namespace
}  // namespace flotilla::cli
