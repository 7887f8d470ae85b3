// The cases of kernels that probe a full window only every two minutes. The rest is tested with
// real sockets in tests/integration/network/test_dead_hosts.py.
#include "server/network/sockets/dead_hosts.h"

#include <chrono>

#include "gtest/gtest.h"

namespace flotilla::server {
namespace {

using std::chrono::seconds;

constexpr Duration kHostTimeout = seconds(60);

TEST(HostSilence, AHostIsDeadOnlyAfterItHasMissedAProbe) {
  HostSilence silence{.since_heard = seconds(120), .since_data_sent = seconds(900)};
  EXPECT_FALSE(silence.MeansDeath(kHostTimeout));
  silence.unanswered_probes = 1;
  EXPECT_FALSE(silence.MeansDeath(kHostTimeout));
  silence.unanswered_probes = 2;
  EXPECT_TRUE(silence.MeansDeath(kHostTimeout));
  silence.since_heard = seconds(59);
  EXPECT_FALSE(silence.MeansDeath(kHostTimeout));
}

TEST(HostSilence, AHostThatRefusesRetransmittedDataIsAlive) {
  HostSilence silence{.since_heard = seconds(100),
                      .since_data_sent = seconds(100),
                      .has_unacknowledged_data = true};
  EXPECT_FALSE(silence.MeansDeath(kHostTimeout));
  silence.since_data_sent = seconds(0);
  EXPECT_FALSE(silence.MeansDeath(kHostTimeout));
  silence.since_data_sent = seconds(5);
  EXPECT_TRUE(silence.MeansDeath(kHostTimeout));
}

}  // namespace
}  // namespace flotilla::server
