#include "sharding/cluster_settings.h"

#include <string>

#include "absl/strings/escaping.h"
#include "sharding/node_record.h"
#include <gtest/gtest.h>

namespace flotilla::sharding {
namespace {

TEST(ClusterSettings, KeepTheirEncoding) {
  const ClusterSettings settings{5, 1, 2, 3, "eu", 4, 6, 7, 8};
  const std::string bytes = EncodeClusterSettings(settings);
  EXPECT_EQ(absl::BytesToHexString(bytes), "5a01000501020302657504060708");
  EXPECT_EQ(DecodeClusterSettings(bytes).value(), settings);
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(DecodeClusterSettings(bytes.substr(0, size)).ok()) << size;
  }
}

TEST(ClusterSettings, HaveVersionThreeOnlyIfTheyKeepSubscribers) {
  const ClusterSettings settings{.keep_subscribers = true};
  const std::string bytes = EncodeClusterSettings(settings);
  EXPECT_EQ(absl::BytesToHexString(bytes), "5a03000000000000000000000001");
  EXPECT_EQ(DecodeClusterSettings(bytes).value(), settings);
  EXPECT_EQ(EncodeClusterSettings({.max_split_bytes = 1})[1], 2);
}

TEST(ClusterSettings, RefuseValuesOutOfRangeAndLowerLimits) {
  const ClusterSettings now{.max_key_bytes = 100, .max_value_bytes = 100, .max_command_bytes = 100};
  for (const SettingsChange& bad : {SettingsChange{.replicas = 0},
                                    {.replicas = 10},
                                    {.max_key_bytes = 99},
                                    {.max_key_bytes = kMaxKeyBytes + 1},
                                    {.max_value_bytes = 0},
                                    {.max_value_bytes = kMaxValueBytes + 1},
                                    {.max_command_bytes = 99},
                                    {.split_bytes = 256},
                                    {.min_shards_per_node = 65}}) {
    EXPECT_TRUE(absl::IsInvalidArgument(bad.Check(now))) << bad.Check(now);
  }
  const SettingsChange good{.replicas = 9, .max_key_bytes = 100, .split_bytes = 0};
  EXPECT_TRUE(good.Check(now).ok());
}

TEST(ClusterSettings, ANewClusterWithFewerShardsThanNodesKeepsThemAsItGrows) {
  EXPECT_EQ(SettingsOfNewCluster(16, 3).min_shards_per_node, 2u);
  EXPECT_EQ(SettingsOfNewCluster(1, 3).min_shards_per_node, 0u);
}

TEST(NodeRecord, HasVersionFourOnlyWithAHost) {
  NodeRecord record;
  record.node = NodeId(1);
  EXPECT_EQ(EncodeNodeRecord(record)[1], 1);
  record.host = "m1";
  const std::string bytes = EncodeNodeRecord(record);
  EXPECT_EQ(absl::BytesToHexString(bytes), "4e040001000000000000000000000001010000026d31");
  EXPECT_EQ(DecodeNodeRecord(bytes).value(), record);
}

}  // namespace
}  // namespace flotilla::sharding
