#include "bench/load/deliveries.h"

#include <string>

#include "base/posix/posix_clock.h"
#include "gtest/gtest.h"

namespace flotilla::bench {
namespace {

class DeliveriesTest : public testing::Test {
 protected:
  DeliveriesTest() {
    deliveries_.RecordInto(latencies_);
    deliveries_.Stamp(first_);
    deliveries_.Stamp(second_);
    deliveries_.Deliver(0, second_);
    deliveries_.Deliver(0, first_);
    deliveries_.Deliver(1, first_);
  }

  std::string Verdict() { return std::string(deliveries_.AwaitAll(Duration(0)).message()); }

  const PosixClock clock_{};
  LatencyHistogram latencies_;
  Deliveries deliveries_{clock_, 2};
  std::string first_;
  std::string second_ = "a value that is longer than its stamp";
};

TEST_F(DeliveriesTest, CountsEachEventOfEachWatcher) {
  deliveries_.Deliver(1, second_);
  EXPECT_EQ(Verdict(), "");
  EXPECT_EQ(latencies_.count(), 4u);
}

TEST_F(DeliveriesTest, FindsAMissingEvent) { EXPECT_EQ(Verdict(), "1 events were not delivered"); }

TEST_F(DeliveriesTest, ARepeatedEventDoesNotMakeUpForAMissingOne) {
  deliveries_.Deliver(1, first_);
  EXPECT_EQ(Verdict(), "an event was delivered twice");
}

TEST_F(DeliveriesTest, FindsAnEventWithoutAPut) {
  deliveries_.Deliver(1, second_);
  deliveries_.Deliver(1, "");
  EXPECT_EQ(Verdict(), "an event belongs to no put");
}

}  // namespace
}  // namespace flotilla::bench
