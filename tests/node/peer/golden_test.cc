// The formats of node/, as an earlier build wrote them and every later build must read them.
#include <string>
#include <vector>

#include "node/peer/address_codec.h"
#include "node/peer/envelope.h"
#include "node/state/data_dir.h"
#include "node/state/peer_file.h"
#include "node/state/saved_views.h"
#include "tests/support/golden_file.h"
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

constexpr MonoTime kGoldenTime{std::chrono::seconds(5)};

NodeAddress GoldenAddress(uint64_t id) {
  return {NodeId(id), Incarnation(0x1000 + id), "n" + std::to_string(id) + ":6171",
          "n" + std::to_string(id) + ":6170"};
}

TEST(GoldenFormats, Identity) {
  const Identity identity{.node = NodeId(2),
                          .incarnation = Incarnation(0x1002),
                          .cluster = ClusterId(0xc1),
                          .initial_members = {GoldenAddress(1), GoldenAddress(2)},
                          .plan = {.shards = 3}};
  EXPECT_EQ(tests::ToHex(EncodeIdentity(identity)),
            tests::ToHex(tests::ReadGoldenFile("node_identity.hex")));
  const auto read = DecodeIdentity(tests::ReadGoldenFile("node_identity.hex"));
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(read->initial_members, identity.initial_members);
  EXPECT_EQ(read->cluster, identity.cluster);
}

TEST(GoldenFormats, ViewFile) {
  const std::string golden = tests::ReadGoldenFile("transactions/node_view_file.hex");
  const absl::StatusOr<ViewFile> read = DecodeViewFile(golden);
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(read->engine_note, "note");
  EXPECT_EQ(read->pinned_as.views, (std::vector<uint64_t>{8, 9}));
  EXPECT_EQ(tests::ToHex(EncodeViewFile(*read)), tests::ToHex(golden));
  for (size_t i = 0; i < golden.size(); ++i) {
    std::string flipped = golden;
    flipped[i] ^= 1;
    EXPECT_FALSE(DecodeViewFile(flipped).ok()) << i;
    EXPECT_FALSE(DecodeViewFile(golden.substr(0, i)).ok()) << i;
  }
}

TEST(GoldenFormats, Hello) {
  Hello hello;
  hello.self = GoldenAddress(2);
  hello.cluster = ClusterId(0xc1);
  hello.initial_nodes = 2;
  hello.plan.shards = 3;
  hello.join = {"n1:6171", "n2:6171"};
  hello.initial_members = {GoldenAddress(1), GoldenAddress(2)};
  hello.others = {"n9:6171"};
  EXPECT_EQ(tests::ToHex(EncodeHello(hello)),
            tests::ToHex(tests::ReadGoldenFile("node_hello.hex")));
  const auto read = DecodeHello(tests::ReadGoldenFile("node_hello.hex"));
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(read->join, hello.join);
}

ProgressReport GoldenProgress() {
  return {.spans = {{0xa1, Lsn(0), Lsn(7)}, {0xa3, Lsn(8), Lsn(300)}}, .lost = {5}};
}

TEST(GoldenFormats, HelloWithProgress) {
  Hello hello = DecodeHello(tests::ReadGoldenFile("node_hello.hex")).value();
  hello.progress = GoldenProgress();
  hello.witnessed = {{GoldenAddress(1), {0xb1, Lsn(2), Lsn(9)}}};
  const std::string golden = tests::ReadGoldenFile("peers/hello_with_progress.hex");
  EXPECT_EQ(tests::ToHex(EncodeHello(hello)), tests::ToHex(golden));
  EXPECT_EQ(DecodeHello(golden).value().witnessed, hello.witnessed);
}

TEST(GoldenFormats, AReportOfProgress) {
  EnvelopeWriter writer;
  writer.Add(GoldenProgress(), kGoldenTime);
  const std::string golden = tests::ReadGoldenFile("peers/progress_report.hex");
  EXPECT_EQ(tests::ToHex(writer.Take(5)), tests::ToHex(golden));
  std::vector<PeerItem> items;
  const auto keep = [&](PeerItem item) { items.push_back(std::move(item)); };
  ASSERT_EQ(ReadEnvelope(golden, kGoldenTime, keep), absl::OkStatus());
  EXPECT_EQ(std::get<ProgressReport>(items.at(0)), GoldenProgress());
}

TEST(GoldenFormats, PeerFile) {
  const PeerMemory memory{.owner = Incarnation(0x1002),
                          .cluster = ClusterId(0xc1),
                          .peers = {{NodeId(1), GoldenAddress(1)}},
                          .vacated = {"n9:6171"},
                          .seen = {{NodeId(1), {0xb1, Lsn(2), Lsn(9)}}},
                          .own = GoldenProgress(),
                          .went_back = true,
                          .caught_up = {ShardId(7)}};
  const std::string golden = tests::ReadGoldenFile("peers/peer_file.hex");
  EXPECT_EQ(tests::ToHex(EncodePeerMemory(memory)), tests::ToHex(golden));
  EXPECT_EQ(DecodePeerMemory(golden).value(), memory);
}

TEST(GoldenFormats, Envelope) {
  EnvelopeWriter writer;
  raft::Message heartbeat{.group = ShardId(7),
                          .from = {NodeId(1), ReplicaId(1)},
                          .to = {NodeId(2), ReplicaId(2)},
                          .term = Term(5),
                          .body = raft::Heartbeat{.commit = LogIndex(300), .read_counter = 9}};
  writer.Add(heartbeat, kGoldenTime);
  heartbeat.body = raft::HeartbeatResponse{.read_counter = 9, .applied = LogIndex(290)};
  writer.Add(heartbeat, kGoldenTime);
  WriteRequest write;
  write.context.request_id = MakeBytes("r");
  write.context.deadline = kGoldenTime + std::chrono::milliseconds(1);
  write.target = {.shard = ShardId(7), .version = 1};
  write.command = MakeBytes("cmd");
  writer.Add(ForwardedWrite{.id = 4, .request = write}, kGoldenTime);
  WriteReply reply;
  reply.error.code = absl::StatusCode::kUnavailable;
  reply.error.reason = Reason::kNotLeader;
  reply.error.route = Route{ShardId(7), 1, NodeId(3), "n3:6170"};
  writer.Add(WriteAnswer{.id = 4, .reply = reply}, kGoldenTime);
  writer.Add(SnapshotData{.transfer = 8, .group = ShardId(7), .offset = 1, .data = "bytes"},
             kGoldenTime);
  writer.Add(RepairRequest{.group = ShardId(7), .failed = {NodeId(2), ReplicaId(2)}}, kGoldenTime);
  writer.Add(MembershipQuestion{.group = ShardId(7), .member = {NodeId(2), ReplicaId(2)}},
             kGoldenTime);
  writer.Add(MembershipAnswer{.group = ShardId(7),
                              .member = {NodeId(2), ReplicaId(2)},
                              .incarnation = Incarnation(0x1002)},
             kGoldenTime);
  writer.Add(MembershipAnswer{.group = ShardId(7),
                              .member = {NodeId(2), ReplicaId(2)},
                              .incarnation = Incarnation(0x1002),
                              .origin = kv::ShardOrigin{ShardId(5), LogIndex(300)}},
             kGoldenTime);
  writer.Add(
      SplitPreparationRequest{
          .group = ShardId(7), .from = {NodeId(1), ReplicaId(1)}, .flush_upto = LogIndex(300)},
      kGoldenTime);
  writer.Add(
      SplitPreparationAnswer{
          .group = ShardId(7), .from = {NodeId(2), ReplicaId(2)}, .durable = LogIndex(299)},
      kGoldenTime);
  EXPECT_EQ(tests::ToHex(writer.Take()), tests::ToHex(tests::ReadGoldenFile("node_envelope.hex")));

  std::vector<PeerItem> items;
  const absl::Status read = ReadEnvelope(tests::ReadGoldenFile("node_envelope.hex"), kGoldenTime,
                                         [&](PeerItem item) { items.push_back(std::move(item)); });
  ASSERT_TRUE(read.ok()) << read;
  ASSERT_EQ(items.size(), 11u);
  EXPECT_EQ(std::get<MembershipAnswer>(items[7]).incarnation, Incarnation(0x1002));
  EXPECT_FALSE(std::get<MembershipAnswer>(items[7]).origin.has_value());
  EXPECT_EQ(std::get<MembershipAnswer>(items[8]).origin->split, LogIndex(300));
  EXPECT_EQ(std::get<SplitPreparationRequest>(items[9]).flush_upto, LogIndex(300));
  EXPECT_EQ(std::get<SplitPreparationAnswer>(items[10]).durable, LogIndex(299));
  EXPECT_EQ(std::get<WriteAnswer>(items[3]).reply.error.route->leader_address, "n3:6170");
}

TEST(GoldenFormats, RequestsToPrepareASplit) {
  const SplitPreparationRequest request{.group = ShardId(7),
                                        .from = {NodeId(1), ReplicaId(1)},
                                        .flush_upto = LogIndex(300),
                                        .child = ShardId(1000),
                                        .shard_version = 5};
  EnvelopeWriter writer;
  writer.Add(request, kGoldenTime);
  EXPECT_EQ(tests::ToHex(writer.Take()),
            tests::ToHex(tests::ReadGoldenFile("node_split_preparation.hex")));

  std::vector<PeerItem> items;
  const absl::Status read =
      ReadEnvelope(tests::ReadGoldenFile("node_split_preparation.hex"), kGoldenTime,
                   [&](PeerItem item) { items.push_back(std::move(item)); });
  ASSERT_TRUE(read.ok()) << read;
  ASSERT_EQ(items.size(), 1u);
  const auto& found = std::get<SplitPreparationRequest>(items[0]);
  EXPECT_EQ(found.flush_upto, LogIndex(300));
  EXPECT_EQ(found.child, ShardId(1000));
  EXPECT_EQ(found.shard_version, 5u);
}

// Whoever has no samples of load to tell of sends what was always sent.
TEST(GoldenFormats, ReportsToTheMetadata) {
  ShardReport shard;
  shard.claim.descriptor = {.shard = ShardId(7), .slot_range = {}, .version = 2};
  shard.claim.configuration = {.index = LogIndex(4), .replicas = {{NodeId(2), ReplicaId(2)}}};
  shard.claim.leader = {.term = Term(5), .node = NodeId(2)};
  shard.claim.counters = {.bytes = 1000, .load = 300, .report = 6};
  shard.caught_up = {NodeId(3)};
  shard.learners = {
      {.node = NodeId(3), .bytes_done = 300, .bytes_total = 4000, .entries_behind = 5}};
  MetadataReport report{.self = {.node = NodeId(2),
                                 .incarnation = Incarnation(0x1002),
                                 .peer_address = "n2:6171",
                                 .client_address = "n2:6170"},
                        .map_version = 12,
                        .shards = {shard, shard}};
  EnvelopeWriter writer;
  writer.Add(report, kGoldenTime);
  report.shards[1].load_sample = {.picked = 32,
                                  .slots = {{sharding::Slot{5}, 1}, {sharding::Slot{700}, 30}}};
  writer.Add(report, kGoldenTime);
  EXPECT_EQ(tests::ToHex(writer.Take()),
            tests::ToHex(tests::ReadGoldenFile("node_directory_reports.hex")));

  std::vector<PeerItem> items;
  const absl::Status read =
      ReadEnvelope(tests::ReadGoldenFile("node_directory_reports.hex"), kGoldenTime,
                   [&](PeerItem item) { items.push_back(std::move(item)); });
  ASSERT_TRUE(read.ok()) << read;
  ASSERT_EQ(items.size(), 2u);
  EXPECT_EQ(std::get<MetadataReport>(items[1]), report);
  report.shards[1].load_sample = {};
  EXPECT_EQ(std::get<MetadataReport>(items[0]), report);
}

TEST(GoldenFormats, ReportsOfABadDisk) {
  const DiskReport to_peer{.sync_time = std::chrono::milliseconds(200), .stalled = true};
  const MetadataReport report{.self = {.node = NodeId(2), .incarnation = Incarnation(9)},
                              .nodes_digest = 5,
                              .disk = DiskCondition::kHung};
  EnvelopeWriter writer;
  writer.Add(to_peer, kGoldenTime);
  writer.Add(report, kGoldenTime);
  const std::string bytes = writer.Take(4);
  EXPECT_EQ(tests::ToHex(bytes), tests::ToHex(tests::ReadGoldenFile("disks/reports.hex")));
  std::vector<PeerItem> items;
  ASSERT_TRUE(ReadEnvelope(bytes, kGoldenTime, [&](PeerItem item) {
                items.push_back(std::move(item));
              }).ok());
  EXPECT_EQ(std::get<DiskReport>(items.at(0)), to_peer);
  EXPECT_EQ(std::get<MetadataReport>(items.at(1)), report);
}

TEST(GoldenFormats, AReportOfAFullDisk) {
  const DiskReport report{.sync_time = std::chrono::milliseconds(200), .lacks_space = true};
  EnvelopeWriter writer;
  writer.Add(report, kGoldenTime);
  const std::string bytes = writer.Take(5);
  EXPECT_EQ(tests::ToHex(bytes), tests::ToHex(tests::ReadGoldenFile("disks/full.hex")));
  std::vector<PeerItem> items;
  ASSERT_TRUE(ReadEnvelope(bytes, kGoldenTime, [&](PeerItem item) {
                items.push_back(std::move(item));
              }).ok());
  EXPECT_EQ(std::get<DiskReport>(items.at(0)), report);
}

TEST(GoldenFormats, AWriteLimitAndAReportWithSizes) {
  ShardReport shard;
  shard.claim.descriptor = {.shard = ShardId(7), .slot_range = {}, .version = 2};
  shard.size_sample = {sharding::Slot{5}, sharding::Slot{700}};
  shard.stored_bytes = 9;
  const MetadataReport report{
      .self = {.node = NodeId(2)}, .shards = {shard}, .nodes_digest = 5, .room_bytes = 11};
  EnvelopeWriter writer;
  writer.Add(WriteLimit{ShardId(7), {NodeId(2), ReplicaId(3)}, 1 << 20}, kGoldenTime);
  writer.Add(report, kGoldenTime);
  const std::string golden = tests::ReadGoldenFile("disks/write_limit_and_sizes.hex");
  EXPECT_EQ(tests::ToHex(writer.Take(4)), tests::ToHex(golden));
  std::vector<PeerItem> items;
  const auto keep = [&](PeerItem item) { items.push_back(std::move(item)); };
  ASSERT_EQ(ReadEnvelope(golden, kGoldenTime, keep), absl::OkStatus());
  EXPECT_EQ(std::get<WriteLimit>(items.at(0)).bytes_per_second, 1u << 20);
  EXPECT_EQ(std::get<MetadataReport>(items.at(1)), report);
}

TEST(GoldenFormats, AReportWithAnAlarm) {
  ShardReport shard;
  shard.claim.descriptor = {.shard = ShardId(7), .slot_range = {}, .version = 2};
  MetadataReport report{.self = {.node = NodeId(2)}, .shards = {shard, shard}, .disk_low = true};
  report.shards[1].divergent = true;
  report.nodes_digest = 0x2'0000'0005;
  EnvelopeWriter writer;
  writer.Add(report, kGoldenTime);
  EXPECT_EQ(tests::ToHex(writer.Take()),
            tests::ToHex(tests::ReadGoldenFile("scrub/report_with_alarm.hex")));
}

}  // namespace
}  // namespace flotilla::node
