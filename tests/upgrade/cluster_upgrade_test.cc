// Whole nodes of two releases. The drill of scripts/upgrade-test runs the real release.
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "kv/cluster_version.h"
#include "node/state/data_dir.h"
#include "storage/wal/log_dump.h"
#include "tests/node/node_rig.h"
#include "tests/support/golden_file.h"
#include <gmock/gmock.h>

namespace flotilla::node {
namespace {

using testing::HasSubstr;

class ClusterUpgradeTest : public testing::Test {
 protected:
  void Start(uint64_t id, uint32_t supported) {
    if (rig_.running(id)) rig_.Kill(id);
    supported_[id] = supported;
    rig_.Start(id);
  }
  // Bootstraps the cluster with nodes that support these versions.
  void Found(uint32_t first, uint32_t second, uint32_t third) {
    Start(1, first);
    Start(2, second);
    Start(3, third);
    Settle();
  }
  void FoundAtVersion1AndRestartWithVersion2() {
    Found(1, 1, 1);
    for (uint64_t id = 1; id <= 3; ++id) Start(id, 2);
    Settle();
  }
  void Settle() {
    rig_.RunUntil([] { return false; }, std::chrono::seconds(5));
  }

  uint32_t VersionOf(uint64_t id) { return rig_.node(id)->Status().cluster_version; }
  absl::StatusOr<UpgradeReport> Upgrade(uint64_t id, UpgradeMode mode) {
    std::optional<absl::StatusOr<UpgradeReport>> report;
    rig_.node(id)->UpgradeCluster(mode, [&](auto answer) { report = std::move(answer); });
    EXPECT_TRUE(rig_.RunUntil([&] { return report.has_value(); }));
    return report.value_or(absl::DeadlineExceededError("no answer"));
  }
  // Returns as soon as node 1 has the new version, before any peer has heard of it.
  void RaiseOnNode1Alone() {
    rig_.node(1)->UpgradeCluster(UpgradeMode::kRaise, [](const auto&) {});
    ASSERT_TRUE(rig_.RunUntil([&] { return VersionOf(1) == 2; }));
    ASSERT_EQ(VersionOf(3), 1);
  }
  Error PutExpiring(uint64_t id) {
    return rig_.Write(id, {.operation = kv::Put{"expiring", "v", 60'000}}).error;
  }
  bool LogHasIndexRecord(uint64_t id) {
    bool found = false;
    const auto look = [&](std::string_view line) {
      found = found || line.find("census") != std::string_view::npos;
    };
    EXPECT_TRUE(
        storage::DumpLog(rig_.machine(id).disk(), "/data/log", storage::DumpFormat::kText, look)
            .ok());
    return found;
  }

  std::map<uint64_t, uint32_t> supported_;
  NodeRig rig_{1, 4, 3, [this](NodeOptions& options) {
                 options.supported_version = supported_.at(options.node.value());
                 options.advertise_redis = "redis:6173";
               }};
};

TEST(GoldenFormats, IdentityAtClusterVersion2) {
  const std::string golden = tests::ReadGoldenFile("node_identity_at_version_2.hex");
  const auto read = DecodeIdentity(golden);
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(read->cluster_version, 2);
  EXPECT_EQ(tests::ToHex(EncodeIdentity(*read)), tests::ToHex(golden));
}

TEST_F(ClusterUpgradeTest, NewInitialNodesAndThoseWhoJoinThemBeginAtTheNewestVersion) {
  for (uint64_t id = 1; id <= 4; ++id) Start(id, kv::kNewestClusterVersion);
  for (uint64_t id = 1; id <= 4; ++id) {
    ASSERT_TRUE(rig_.RunUntil([&] { return !rig_.node(id)->Status().cluster.is_none(); }));
    EXPECT_EQ(VersionOf(id), kv::kNewestClusterVersion);
  }
  EXPECT_EQ(rig_.logged().Count("cluster_version_raised"), 0);
}

TEST_F(ClusterUpgradeTest, OneOlderInitialNodeKeepsTheClusterAtItsVersion) {
  Found(2, 2, 1);
  for (uint64_t id = 1; id <= 3; ++id) {
    EXPECT_EQ(VersionOf(id), 1);
    EXPECT_TRUE(rig_.Put(id, "k", "v").error.ok());
  }
}

TEST_F(ClusterUpgradeTest, NewerRequestsAreRefusedWithTheCommandToRun) {
  FoundAtVersion1AndRestartWithVersion2();
  const Error write = PutExpiring(2);
  EXPECT_EQ(write.code, absl::StatusCode::kUnimplemented);
  EXPECT_EQ(write.outcome, Outcome::kNotApplied);
  EXPECT_THAT(write.message, HasSubstr("flotilla cluster upgrade"));
  const kv::redis::ReadCall get{{.commands = {{"get", "k"}}}};
  EXPECT_EQ(rig_.Read(2, {.operation = get}).error.message, write.message);
}

TEST_F(ClusterUpgradeTest, NewerFormatsBeginWithTheRaise) {
  FoundAtVersion1AndRestartWithVersion2();
  ASSERT_TRUE(rig_.Put(1, "k", "v").error.ok());
  EXPECT_FALSE(LogHasIndexRecord(3));
  EXPECT_EQ(rig_.node(1)->Status().metadata.nodes.at(2).redis_address, "");
  ASSERT_TRUE(Upgrade(2, UpgradeMode::kRaise).ok());
  EXPECT_TRUE(PutExpiring(1).ok());
  Settle();
  EXPECT_TRUE(LogHasIndexRecord(3));
  EXPECT_EQ(rig_.node(1)->Status().metadata.nodes.at(2).redis_address, "redis:6173");
}

TEST_F(ClusterUpgradeTest, ANewerBuildKeepsTheFormatsOfVersion2UntilTheRaise) {
  Found(3, 3, 2);
  EXPECT_TRUE(PutExpiring(1).ok());
  Settle();
  EXPECT_EQ(VersionOf(1), 2);
  EXPECT_TRUE(LogHasIndexRecord(1));
  EXPECT_EQ(rig_.node(3)->Status().metadata.nodes.at(0).redis_address, "redis:6173");
  EXPECT_TRUE(absl::IsFailedPrecondition(Upgrade(1, UpgradeMode::kRaise).status()));
  Start(3, 3);
  Settle();
  ASSERT_TRUE(Upgrade(1, UpgradeMode::kRaise).ok());
  EXPECT_EQ(VersionOf(3), 3);
}

TEST_F(ClusterUpgradeTest, ARaiseMaySkipAVersion) {
  Found(1, 1, 1);
  for (uint64_t id = 1; id <= 3; ++id) Start(id, 3);
  Settle();
  ASSERT_TRUE(Upgrade(2, UpgradeMode::kRaise).ok());
  EXPECT_TRUE(PutExpiring(1).ok());
  Settle();
  EXPECT_EQ(VersionOf(3), 3);
  EXPECT_TRUE(LogHasIndexRecord(3));
}

TEST_F(ClusterUpgradeTest, ACheckChangesNothing) {
  FoundAtVersion1AndRestartWithVersion2();
  const auto report = Upgrade(1, UpgradeMode::kCheck);
  ASSERT_TRUE(report.ok()) << report.status();
  ASSERT_EQ(report->nodes.size(), 3);
  for (const NodeVersions& versions : report->nodes) EXPECT_EQ(versions.obstacle, "");
  Settle();
  EXPECT_EQ(VersionOf(1), 1);
}

TEST_F(ClusterUpgradeTest, AnOlderNodeIsInTheWayEvenWithoutReplicas) {
  FoundAtVersion1AndRestartWithVersion2();
  Start(4, 1);
  Settle();
  const absl::Status refusal = Upgrade(1, UpgradeMode::kRaise).status();
  EXPECT_TRUE(absl::IsFailedPrecondition(refusal));
  EXPECT_THAT(refusal.ToString(), HasSubstr("node 4: it runs an older release"));
  EXPECT_EQ(VersionOf(1), 1);
}

TEST_F(ClusterUpgradeTest, ASilentNodeIsInTheWayWhateverItSaidBefore) {
  FoundAtVersion1AndRestartWithVersion2();
  rig_.Kill(3);
  EXPECT_THAT(Upgrade(1, UpgradeMode::kRaise).status().ToString(),
              HasSubstr("node 3: it does not answer"));
  EXPECT_EQ(VersionOf(1), 1);
}

TEST_F(ClusterUpgradeTest, TheVersionIsDurableOnAllNodesWhenTheRaiseAnswers) {
  FoundAtVersion1AndRestartWithVersion2();
  ASSERT_TRUE(Upgrade(1, UpgradeMode::kRaise).ok());
  for (uint64_t id = 1; id <= 3; ++id) rig_.PowerOff(id);
  for (uint64_t id = 1; id <= 3; ++id) {
    Start(id, 2);
    EXPECT_EQ(VersionOf(id), 2);
  }
}

TEST_F(ClusterUpgradeTest, ARaiseThatIsCutShortSpreadsByItself) {
  FoundAtVersion1AndRestartWithVersion2();
  RaiseOnNode1Alone();
  rig_.network().Block(1, 2, true);
  rig_.network().Block(1, 3, true);
  Settle();
  ASSERT_EQ(VersionOf(2), 1);
  // Node 3 has no contact with node 1. Only the envelopes on its old connection to node 2 tell it.
  rig_.network().Block(3, 1, true);
  rig_.network().Block(1, 2, false);
  EXPECT_TRUE(rig_.RunUntil([&] { return VersionOf(2) == 2 && VersionOf(3) == 2; }));
}

TEST_F(ClusterUpgradeTest, ANodeThatGoesBackDuringTheRaiseIsShutOutUntilItIsUpgraded) {
  FoundAtVersion1AndRestartWithVersion2();
  RaiseOnNode1Alone();
  Start(3, 1);
  Settle();
  ASSERT_TRUE(PutExpiring(1).ok());
  Settle();
  EXPECT_EQ(VersionOf(3), 1);
  EXPECT_FALSE(rig_.Converged());
  Start(3, 2);
  EXPECT_TRUE(rig_.RunUntil([&] { return rig_.Converged(); }));
  EXPECT_EQ(VersionOf(3), 2);
}

TEST_F(ClusterUpgradeTest, AnOlderNodeCannotJoinAfterTheRaise) {
  Found(2, 2, 2);
  Start(4, 1);
  Settle();
  const NodeStatus status = rig_.node(4)->Status();
  EXPECT_TRUE(status.cluster.is_none());
  EXPECT_THAT(status.detail, HasSubstr("the cluster is at version 2, and node 4 supports up to 1"));
}

TEST_F(ClusterUpgradeTest, AVersionThatCannotBeStoredDoesNotCount) {
  FoundAtVersion1AndRestartWithVersion2();
  rig_.machine(1).disk().FailNextSync();
  EXPECT_TRUE(absl::IsUnknown(Upgrade(1, UpgradeMode::kRaise).status()));
  EXPECT_EQ(VersionOf(1), 1);
}

}  // namespace
}  // namespace flotilla::node
