#include "node/replica/shared/replica_phase.h"

#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

ReplicaPhase DrainingPhase() {
  ReplicaPhase phase;
  phase.HoldSnapshot({.manifest = {}, .generation = Generation(7)});
  return phase;
}

TEST(ReplicaPhase, AnInstallationEndsInTheRunningPhase) {
  ReplicaPhase phase = DrainingPhase();
  EXPECT_TRUE(phase.is_draining());
  phase.BeginInstall();
  EXPECT_TRUE(phase.is_installing());
  phase.EndInstall();
  phase.ReleaseSnapshot();
  EXPECT_TRUE(phase.is_running());
  EXPECT_FALSE(phase.holds_snapshot());
}

TEST(ReplicaPhase, AFailureOutlastsTheInstallationThatItInterrupts) {
  ReplicaPhase phase = DrainingPhase();
  phase.BeginInstall();
  phase.Fail(absl::DataLossError("damaged"));
  EXPECT_EQ(phase.snapshot().generation, Generation(7));
  phase.EndInstall();
  phase.ReleaseSnapshot();
  EXPECT_TRUE(phase.has_failed());
  EXPECT_TRUE(absl::IsDataLoss(phase.failure()));
}

TEST(ReplicaPhaseDeathTest, ApplyingAndInstallingExcludeEachOther) {
  ReplicaPhase phase = DrainingPhase();
  phase.BeginApply();
  EXPECT_DEATH(phase.BeginInstall(), "CHECK failed");
  phase.EndApply();
  phase.BeginInstall();
  EXPECT_DEATH(phase.BeginApply(), "CHECK failed");
}

}  // namespace
}  // namespace flotilla::node
