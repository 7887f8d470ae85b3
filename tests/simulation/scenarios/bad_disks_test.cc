// Disks that cannot read a sector, and disks without a free byte, at a start: that costs the
// replicas concerned at most, and never the node.
#include <string>
#include <vector>

#include "kv/metadata/metadata.h"
#include "tests/simulation/scenarios/scenario.h"
#include "tests/simulation/scenarios/scenario_seeds.h"
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

using std::to_string;
using std::chrono::seconds;

class BadDisks : public ScenarioTest {};

std::vector<std::string> Segments(const SimDisk& disk) {
  std::vector<std::string> segments;
  for (const std::string& path : disk.FilesBelow("/data/log")) {
    if (path.find("/segment-") != std::string::npos) segments.push_back(path);
  }
  return segments;
}

// A sector after the other, each a whole one when the next goes.
TEST_P(BadDisks, AnUnreadableSectorOfTheLogStopsNoNodeAndItsReplicasAreReplaced) {
  Scenario scenario(GetParam());
  scenario.Start();
  ScenarioClient& client = scenario.NewClient();
  for (int i = 0; i < 20; ++i) client.Put("k" + to_string(i), "old");
  scenario.AwaitAgreement();
  const NodeIndex rotten = scenario.AnyBut({});
  scenario.inspector().Excuse(rotten);
  SimDisk& disk = scenario.machine(rotten).disk();
  for (int round = 0; round < 8; ++round) {
    // A marker has vouched for what was written last.
    scenario.RunFor(seconds(1));
    scenario.PowerOff(rotten);
    const std::string segment = scenario.random().Pick(Segments(disk));
    const uint64_t sector = scenario.random().Below(disk.Peek(segment).size());
    ASSERT_TRUE(disk.LoseSector(segment, sector).ok());
    scenario.Restart(rotten);
    SCOPED_TRACE("round " + to_string(round) + ", " + segment + " + " + to_string(sector));
    client.Put("k" + to_string(round), "new");
    scenario.AwaitAgreement();
    ASSERT_TRUE(scenario.inspector().StoppedBy(rotten).ok())
        << scenario.inspector().StoppedBy(rotten);
    ASSERT_TRUE(scenario.Await([&] { return scenario.members().IsVoter(rotten); }, seconds(60)));
  }
}

// The shard's replica loses records; the metadata shard's, on the same node and log, goes on.
TEST_P(BadDisks, TheOtherReplicasOfTheNodeServeOn) {
  Scenario scenario(GetParam());
  scenario.Start();
  // While the metadata shard elects its first leader, its records share batches with the shard's.
  scenario.RunFor(seconds(1));
  ScenarioClient& client = scenario.NewClient();
  client.Put("k", "in the lost sector");
  for (int i = 0; i < 5; ++i) client.Put("k", "later");
  scenario.AwaitAgreement();
  scenario.RunFor(seconds(1));
  const NodeIndex rotten = scenario.AnyBut({});
  const auto metadata = [&] { return scenario.ReplicaOf(rotten, kv::kMetadataShard); };
  const ReplicaId before = metadata()->raft.self.replica;
  scenario.inspector().Excuse(rotten);
  scenario.PowerOff(rotten);
  SimDisk& disk = scenario.machine(rotten).disk();
  for (const std::string& segment : Segments(disk)) {
    const size_t at = disk.Peek(segment).find("in the lost sector");
    if (at == std::string::npos) continue;
    ASSERT_TRUE(disk.LoseSector(segment, at).ok());
  }
  scenario.Restart(rotten);
  ASSERT_TRUE(scenario.Await([&] { return scenario.Seen("log_entries_lost") > 0; }));
  ASSERT_TRUE(scenario.Await([&] { return metadata().has_value(); }));
  EXPECT_FALSE(metadata()->failed);
  scenario.AwaitAgreement();
  EXPECT_EQ(metadata()->raft.self.replica, before) << "nobody had to replace it";
}

INSTANTIATE_TEST_SUITE_P(Seeds, BadDisks, ScenarioSeeds());

}  // namespace
}  // namespace flotilla::simulation
