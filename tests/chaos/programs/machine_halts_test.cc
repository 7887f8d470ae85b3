#include "chaos/programs/machine_halts.h"

#include "gtest/gtest.h"

namespace flotilla::chaos {
namespace {

using std::chrono::milliseconds;

MonoTime AtMillisecond(int ms) { return MonoTime() + milliseconds(ms); }

TEST(HaltMeter, ALongSilenceIsAHalt) {
  HaltMeter meter(AtMillisecond(0));
  for (const int ms : {1, 2, 4, 5}) meter.Beat(AtMillisecond(ms));
  EXPECT_EQ(meter.Total(AtMillisecond(6)), milliseconds(0));
  meter.Beat(AtMillisecond(105));
  EXPECT_EQ(meter.Total(AtMillisecond(106)), milliseconds(100));
  meter.Beat(AtMillisecond(107));
  meter.Beat(AtMillisecond(117));
  EXPECT_EQ(meter.Total(AtMillisecond(118)), milliseconds(110));
}

// Whoever runs first behind a halt may ask before the next beat.
TEST(HaltMeter, AHaltCountsBeforeTheNextBeat) {
  HaltMeter meter(AtMillisecond(0));
  EXPECT_EQ(meter.Total(AtMillisecond(50)), milliseconds(50));
  meter.Beat(AtMillisecond(50));
  EXPECT_EQ(meter.Total(AtMillisecond(51)), milliseconds(50));
}

TEST(MachineHalts, AreAPartOfTheTimeThatPasses) {
  const PosixClock clock;
  const MonoTime begin = clock.Now();
  const MachineHalts halts;
  EXPECT_LE(halts.Total(), clock.Now() - begin);
}

}  // namespace
}  // namespace flotilla::chaos
