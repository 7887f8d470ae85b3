// Whole nodes around a link that stays broken.
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "gtest/gtest.h"
#include "kv/metadata/metadata.h"
#include "node/peer/envelope.h"
#include "tests/node/node_rig.h"
#include "tests/support/golden_file.h"

namespace flotilla::node {
namespace {

void CutOneWay(NodeRig& rig, uint64_t from, uint64_t to) {
  rig.network().Block(rig.machine(from).node(), rig.machine(to).node(), true);
}

void AwaitRelays(NodeRig& rig) {
  rig.RunUntil([] { return false; }, std::chrono::seconds(4));
}

// These keys are in three shards.
void ExpectEverythingWorksAt(NodeRig& rig, uint64_t node) {
  const kv::BeginTxn begin{
      {.operations = {kv::Put{"a", "1"}, kv::Put{"b", "1"}, kv::Put{"c", "1"}}}};
  EXPECT_EQ(rig.Write(node, {.operation = begin}).error.message, "");
  for (const char* key : {"a", "b", "c"}) EXPECT_EQ(rig.Get(node, key), "1");
  EXPECT_EQ(rig.Read(node, {.operation = kv::OpenSnapshot{{{"", ""}}}}).error.message, "");
}

TEST(Relays, EveryNodeServesEverythingWhicheverLinkIsBroken) {
  for (const uint32_t replicas : {1, 3}) {
    for (uint64_t from = 1; from <= 3; ++from) {
      NodeRig rig(from, 3, 3, [replicas](NodeOptions& options) {
        options.initial_shards = 3;
        options.replicas = replicas;
      });
      rig.StartAll();
      AwaitRelays(rig);
      CutOneWay(rig, from, from % 3 + 1);
      AwaitRelays(rig);
      for (uint64_t node = 1; node <= 3; ++node) ExpectEverythingWorksAt(rig, node);
      EXPECT_EQ(rig.node(from)->Status().connected.size(), 1U);
      rig.Kill(from);
      rig.Start(from);
      AwaitRelays(rig);
      ExpectEverythingWorksAt(rig, from);
    }
  }
}

TEST(Relays, ANewNodeReportsToAMetadataLeaderThatItHasNeverReached) {
  NodeRig rig(1, 4, 3, [](NodeOptions& options) { options.initial_shards = 3; });
  for (uint64_t node = 1; node <= 3; ++node) rig.Start(node);
  ASSERT_TRUE(rig.AwaitLeader(kv::kMetadataShard));
  const uint64_t leader = rig.LeaderOf(kv::kMetadataShard);
  CutOneWay(rig, 4, leader);
  rig.Start(4);
  ASSERT_TRUE(rig.RunUntil([&] { return rig.node(4)->Status().metadata.nodes.size() == 4; }));
  // One of these two is the relay, and the other takes over.
  for (const uint64_t other : {leader % 3 + 1, (leader + 1) % 3 + 1}) {
    rig.network().UnblockAll();
    CutOneWay(rig, 4, leader);
    CutOneWay(rig, other, leader);
    AwaitRelays(rig);
    ExpectEverythingWorksAt(rig, 4);
  }
}

TEST(Relays, TheHeaderPrecedesTheItems) {
  EnvelopeWriter writer;
  writer.Add(ClockQuestion{.process = 7}, MonoTime());
  std::string envelope = writer.Take(4);
  EXPECT_FALSE(RelayHeaderOf(envelope).has_value());
  AddRelayHeader({NodeId(1), NodeId(300), true, "hi"}, envelope);
  EXPECT_EQ(tests::ToHex(envelope), tests::ToHex(tests::ReadGoldenFile("relays/envelope.hex")));
  EXPECT_EQ(RelayHeaderOf(envelope).value().to, NodeId(300));
  uint64_t process = 0;
  const auto take = [&](const PeerItem& item) { process = std::get<ClockQuestion>(item).process; };
  EXPECT_TRUE(ReadEnvelope(envelope, MonoTime(), take).ok());
  EXPECT_EQ(process, 7U);
  envelope.resize(8);
  EXPECT_FALSE(RelayHeaderOf(envelope).has_value());
  EXPECT_FALSE(ReadEnvelope(envelope, MonoTime(), take).ok());
}

}  // namespace
}  // namespace flotilla::node
