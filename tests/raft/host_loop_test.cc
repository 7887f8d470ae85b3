// The host loop that docs/architecture.md quotes, and a group of three that runs on it.
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "raft/raft_core.h"
#include <gtest/gtest.h>

namespace flotilla::raft {
namespace {

// Call this after each batch of inputs: Tick, Receive, Propose, ReadIndex.
template <typename Host>
void RunTurn(RaftCore& core, Host& host) {
  while (core.HasOutputs()) {
    const Outputs out = core.TakeOutputs();
    if (!out.data_loss.empty()) return host.Fail(out.data_loss);
    for (const Message& message : out.messages) host.Send(message);
    if (out.persist.has_value()) {
      host.WriteAndSync(out.persist->hard_state, out.persist->entries);
      for (const Message& message : out.persist->messages_after) host.Send(message);
      core.AppendDone(out.persist->ticket);
    }
    for (const Entry& entry : out.committed) host.Apply(entry);
    if (!out.committed.empty()) core.ApplyDone(out.committed.back().index);
    for (const ReadReady& read : out.reads) host.ServeOnceApplied(read);
    for (const FetchRequest& fetch : out.fetches) core.EntriesFetched(host.ReadLog(fetch));
    for (const SnapshotRequest& request : out.snapshots) host.SendSnapshot(request);
  }
}

struct MemoryHost {
  static void Fail(std::string_view why) { ADD_FAILURE() << why; }
  void Send(const Message& message) { network.push_back(message); }
  void WriteAndSync(const std::optional<HardState>&, const std::vector<Entry>& entries) {
    if (!entries.empty()) log.resize(entries.front().index.value() - 1);
    log.insert(log.end(), entries.begin(), entries.end());
  }
  void Apply(const Entry& entry) {
    if (entry.kind == EntryKind::kCommand) state += View(entry.payload);
  }
  void ServeOnceApplied(const ReadReady& read) { read_index = read.index; }
  std::vector<Entry> ReadLog(const FetchRequest& fetch) const {
    return {log[fetch.first.value() - 1]};
  }
  static void SendSnapshot(const SnapshotRequest&) { ADD_FAILURE() << "the log is whole"; }

  std::deque<Message>& network;
  std::vector<Entry> log;
  std::string state;
  LogIndex read_index;
};

TEST(HostLoop, ElectsReplicatesAndReads) {
  InitialState initial{.group = ShardId(1)};
  Configuration& configuration = initial.snapshot.configuration;
  for (uint32_t id = 1; id <= 3; ++id) configuration.voters.push_back({NodeId(id), ReplicaId(id)});
  configuration.next_replica_id = ReplicaId(4);
  std::deque<Message> network;
  std::vector<MemoryHost> hosts(3, {.network = network});
  std::vector<RaftCore> cores;
  for (const Member& member : configuration.voters) {
    initial.self = member;
    cores.emplace_back(RaftOptions(), initial, member.node.value());
  }
  const auto settle = [&] {
    for (RunTurn(cores[0], hosts[0]); !network.empty(); network.pop_front()) {
      const size_t to = network.front().to.node.value() - 1;
      cores[to].Receive(network.front());
      RunTurn(cores[to], hosts[to]);
    }
  };

  cores[0].Campaign();
  settle();
  const absl::StatusOr<Position> position = cores[0].Propose(MakeBytes("hello"));
  ASSERT_TRUE(position.ok());
  settle();
  ASSERT_TRUE(cores[0].ReadIndex().ok());
  settle();

  EXPECT_EQ(hosts[0].read_index, position->index);
  for (const MemoryHost& host : hosts) EXPECT_EQ(host.state, "hello");
}

}  // namespace
}  // namespace flotilla::raft
