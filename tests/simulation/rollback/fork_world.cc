#include "tests/simulation/rollback/fork_world.h"

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/check.h"
#include "kv/command.h"
#include "kv/metadata/metadata.h"
#include "tests/simulation/backup/recovery_tool.h"
#include "tests/simulation/cluster/cluster_host.h"

namespace flotilla::simulation {

namespace {

using std::chrono::seconds;

constexpr NodeIndex kNodes = 3;
// The rows fill many blocks of a table.
constexpr size_t kKeys = 100;
constexpr size_t kValueBytes = 500;

std::string KeyOf(size_t number) { return absl::StrCat("{row}", number); }
// Shows where the key's value lies in a table.
std::string MarkOf(size_t number) { return absl::StrCat("<value ", number, ">"); }

class ForkWorld {
 public:
  explicit ForkWorld(const RunRequest& request)
      : world_(request.seed), record_(world_, request.trace) {}

  RunResult Run() {
    random_.Shuffle(nodes_);
    const NodeIndex victim = nodes_[0], witness = nodes_[1], absent = nodes_[2];
    for (const NodeIndex node : nodes_) host_.Start(node);
    WriteHistory('a');
    host_.machine(absent).Kill();
    const SimDirTree image = host_.machine(victim).disk().TakeImage();
    WriteHistory('b');
    host_.machine(witness).Kill();
    host_.machine(victim).Kill();
    host_.machine(victim).disk().RestoreImage(image);
    host_.Start(victim);
    host_.Start(absent);
    WriteHistory(std::nullopt);
    for (const NodeIndex node : {victim, absent}) host_.machine(node).Kill();
    // Only the other history has an intact row of this key.
    const size_t key = random_.Below(kKeys);
    for (const NodeIndex node : {victim, absent}) DamageRow(node, key);
    if (random_.Chance(1, 2)) DamageRow(witness, random_.Below(kKeys));
    if (!record_.failed()) RecoverAndCheck();
    for (const auto& machine : host_.machines()) {
      if (machine->running()) machine->Kill();
    }
    RunResult result = ResultOf(world_, record_, /*faults=*/0);
    result.ops = result.acked = writes_;
    return result;
  }

 private:
  ClusterHostOptions DrawHost() {
    ClusterHostOptions host{.real_leveldb = true, .checks_messages = false, .logs_may_fork = true};
    // A log that reaches back to the bootstrap would make up for any damage.
    host.node.flush_log_entries = random_.Between(5, 20);
    host.node.compact_log_entries = random_.Between(1, 10);
    return host;
  }

  // One write gives all keys the same letter, so they have the same one in every true state.
  void WriteHistory(std::optional<char> letter) {
    if (letter.has_value()) {
      kv::Batch batch;
      for (size_t key = 0; key < kKeys; ++key) {
        std::string value = *letter + MarkOf(key);
        while (value.size() < kValueBytes) absl::StrAppend(&value, random_.Next());
        batch.operations.emplace_back(kv::Put{KeyOf(key), value});
      }
      Write(batch);
    }
    for (uint64_t left = random_.Between(30, 45); left > 0; --left) Write(kv::Put{"other", "x"});
    world_.RunFor(seconds(3));
  }

  void Write(const kv::Operation& operation) {
    ++writes_;
    Repeat("a write", [&](node::Node& node, MonoTime deadline, const auto& done) {
      node.Write({.context = node::NodeRequestUntil(deadline),
                  .command = MakeBytes(kv::EncodeCommand({.operation = operation}))},
                 [done](const node::WriteReply& reply) { done(reply.error); });
    });
  }

  using Done = std::function<void(const node::Error&)>;
  void Repeat(const char* what, const std::function<void(node::Node&, MonoTime, Done)>& send) {
    SimMachine& machine = host_.machine(nodes_[0]);
    for (const Duration end = world_.now() + seconds(120); !record_.failed();) {
      if (world_.now() > end) return record_.Fail(absl::StrCat("liveness: ", what, " fails"));
      const auto is_ok = std::make_shared<std::optional<bool>>();
      machine.executor().Post([&, is_ok] {
        node::Node* const node = host_.node(nodes_[0]);
        if (node == nullptr) return void(*is_ok = false);
        send(*node, machine.clock().Now() + seconds(1),
             [is_ok](const node::Error& error) { *is_ok = error.ok(); });
      });
      while (!is_ok->has_value() && world_.now() <= end)
        world_.RunFor(std::chrono::milliseconds(20));
      if (*is_ok == true) return;
    }
  }

  void DamageRow(NodeIndex node, size_t key) {
    SimDisk& disk = host_.machine(node).disk();
    // Otherwise a later power cut could bring back a sound file.
    disk.Crash({});
    for (const std::string& path : disk.FilesBelow("/data/shards")) {
      const size_t at = disk.Peek(path).find(MarkOf(key));
      if (!path.ends_with(".ldb") || at == std::string::npos) continue;
      FLOTILLA_CHECK(disk.FlipBit(path, at, 0).ok());
      record_.Mark("fork.row_damaged");
    }
  }

  void RecoverAndCheck() {
    random_.Shuffle(nodes_);
    const absl::StatusOr<RecoveryReport> report = RecoverStoppedMachines(world_, host_, nodes_);
    if (!report.ok()) return record_.Fail("recovery fails: " + report.status().ToString());
    for (const NodeIndex node : nodes_) host_.Start(node);
    std::set<std::string> letters;
    for (size_t key = 0; key < kKeys; ++key) {
      const node::ShardLoss* const loss = report->LossOf(KeyOf(key));
      if (loss != nullptr && Names(loss->missing, KeyOf(key))) continue;
      Repeat("a read", [&](node::Node& node, MonoTime deadline, const auto& done) {
        node.Read({.context = node::NodeRequestUntil(deadline),
                   .read = {.operation = kv::Get{KeyOf(key)}}},
                  [&letters, done](const node::ReadReply& reply) {
                    for (const std::optional<kv::Row>& row : reply.result.rows)
                      letters.insert(row.has_value() ? row->value.substr(0, 1) : "none");
                    done(reply.error);
                  });
      });
    }
    if (letters.size() > 1 || letters.contains("none"))
      record_.Fail("the recovery has mixed two histories: " + absl::StrJoin(letters, " and "));
  }

  SimWorld world_;
  RunRecord record_;
  Random random_ = world_.Stream("fork");
  std::vector<NodeIndex> nodes_ = {0, 1, 2};  // requests go to the first
  uint64_t writes_ = 0;
  SimNetwork network_{world_, kNodes};
  ClusterHost host_{
      world_,
      network_,
      record_,
      DrawHost(),
      {.died = [](NodeIndex) {},
       .stopped =
           [this](NodeIndex node, const absl::Status& why) {
             record_.Fail(absl::StrCat("node ", node, " stopped itself: ", why.ToString()));
           }}};
};

}  // namespace

RunResult RunForkWorld(const RunRequest& request) { return ForkWorld(request).Run(); }

}  // namespace flotilla::simulation
