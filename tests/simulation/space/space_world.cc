#include "tests/simulation/space/space_world.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "kv/metadata/metadata.h"
#include "tests/simulation/cluster/cluster_host.h"
#include "tests/simulation/faults/shrunk_limits.h"
#include "tests/simulation/space/space_plan.h"
#include "tests/simulation/space/waiting_log_judge.h"

namespace flotilla::simulation {

namespace {

bool HasCaughtUp(const node::NodeStatus& node) {
  return std::ranges::none_of(node.replicas, [](const node::ReplicaStatus& replica) {
    return replica.failed || replica.is_behind;
  });
}

class SpaceWorld {
 public:
  explicit SpaceWorld(const RunRequest& request)
      : world_(request.seed), record_(world_, request.trace), plan_(request.seed, random_) {}

  RunResult Run();

 private:
  using Fault = SpacePlan::Fault;

  ClusterHostOptions HostOptions() const;
  ClusterHost::Events Events();
  void Load();
  void BeginMove();
  void Reshard();
  void LeaveUncommittedEntries();
  void DelaySpaceChecks(Duration delay);
  void FillDisks();
  void FillAndFreeIdleDisk();
  void RefuseWritesOnOneDisk();
  void ReturnWithLittleRoom();
  void DeleteHalf();
  void ReconnectFullFollower();
  void CutAllLinks(bool are_cut);
  void CutAllLinksSoon(int times);
  void CheckRecovery();
  void LoseReserve();
  void WatchWaitingLog();
  void AwaitWell();

  // Machine 0 then hangs, machine 1 has space, and clients fill machine 2.
  bool HangsOneDisk() const { return plan_.fault == Fault::kClientsFill && plan_.spares_one_disk; }
  // The other program takes what is free now.
  void TakeFreeSpace();
  void KeepTakingFreeSpace();
  std::string KeyOf(size_t number) const;
  kv::Put PutOf(size_t number) const;
  // Sends each operation until it succeeds, or with `until_full` until the disk is full. Returns
  // whether all succeeded.
  bool Perform(const std::string& what, std::vector<kv::Operation> operations,
               bool until_full = false);
  void CheckKey(size_t number, bool exists);
  void Await(const std::string& what, const std::function<bool()>& is_done);
  size_t CountNodes(const std::function<bool(const node::NodeStatus&)>& is_counted) const;
  uint64_t ReservedBytesOn(NodeIndex node) const;
  std::string DescribeDisks() const;

  const ShrunkLimits limits_{kSpaceScale};
  SimWorld world_;
  RunRecord record_;
  Random random_ = world_.Stream("space");
  const SpacePlan plan_;
  const node::NodeOptions node_ = DrawScaledNode(plan_, random_);
  const storage::LevelDBOptions engine_ = ScaledEngine(node_);
  SimNetwork network_{world_, HostOptions().machines()};
  size_t keys_ = 0;  // so many have been written
  bool is_filling_ = false;
  std::optional<WaitingLogJudge> waiting_log_;  // of node 0, while it has no reserve
  uint64_t sent_ = 0;
  uint64_t acknowledged_ = 0;
  ClusterHost host_{world_, network_, record_, HostOptions(), Events()};
};

ClusterHostOptions SpaceWorld::HostOptions() const {
  ClusterHostOptions host;
  host.initial_nodes = kFilledNodes;
  host.spares = plan_.moves ? 1 : 0;
  host.machine.work_delay_mean = host.machine.done_delay_mean = std::chrono::microseconds(500);
  host.node = node_;
  host.real_leveldb = true;
  host.scaled_leveldb = &engine_;
  host.has_reserve = true;
  host.checks_messages = false;
  return host;
}

ClusterHost::Events SpaceWorld::Events() {
  return {.died = [](NodeIndex) {},
          .stopped =
              [this](NodeIndex node, const absl::Status& why) {
                if (!host_.machine(node).disk().options().is_read_only)
                  record_.Fail(absl::StrCat("node ", node, " stopped itself: ", why.ToString()));
                world_.AtEndOfEvent([this, node] {
                  if (host_.machine(node).running()) host_.machine(node).Kill();
                });
              },
          .logged =
              [this](NodeIndex node, std::string_view event) {
                if (node == 0 && waiting_log_.has_value()) waiting_log_->OnLogged(event);
              }};
}

RunResult SpaceWorld::Run() {
  record_.Trace(plan_.ToString());
  for (NodeIndex node = 0; node < host_.size(); ++node) host_.Start(node);
  Load();
  if (plan_.fault == Fault::kReadOnly) {
    FillAndFreeIdleDisk();
    RefuseWritesOnOneDisk();
  } else if (plan_.fault == Fault::kNodeReturns) {
    ReturnWithLittleRoom();
  } else {
    Reshard();
    if (plan_.checks_slowly) DelaySpaceChecks(std::chrono::milliseconds(200));
    FillDisks();
    DelaySpaceChecks(Duration::zero());
  }
  DeleteHalf();
  CheckRecovery();
  if (plan_.loses_reserve && !record_.failed()) LoseReserve();
  for (const auto& machine : host_.machines()) {
    if (machine->running()) machine->Kill();
  }
  RunResult result = ResultOf(world_, record_, /*faults=*/0);
  result.ops = sent_;
  result.acked = acknowledged_;
  return result;
}

void SpaceWorld::Load() {
  std::vector<kv::Operation> puts;
  while (keys_ * plan_.row_bytes < plan_.data_bytes) puts.emplace_back(PutOf(keys_++));
  Perform("the first writes", std::move(puts));
  world_.RunFor(plan_.rests ? std::chrono::seconds(25) : std::chrono::seconds(1));
  // The faults size each disk by what it holds, which must be all rows.
  Await("a node stays behind", [&] { return CountNodes(HasCaughtUp) == host_.size(); });
}

// Moves a replica of the last shard to the spare machine.
void SpaceWorld::BeginMove() {
  const std::optional<NodeIndex> leader = host_.LeaderOf(kv::kMetadataShard);
  if (!leader.has_value()) return;
  const sharding::MoveReplica move{ShardId(node_.initial_shards), NodeOf(2), NodeOf(3)};
  host_.machine(*leader).executor().Post(
      [node = host_.node(*leader), move] { node->BeginOperation(move, [](const auto&) {}); });
}

void SpaceWorld::Reshard() {
  if (plan_.moves) {
    Await("no replica is moved", [&] {
      BeginMove();
      return record_.marks().contains("log.snapshot_receive_started");
    });
  }
  if (!plan_.splits || record_.failed()) return;
  const sharding::ShardDescriptor shard = host_.Shards().front();
  const sharding::Slot middle{
      static_cast<uint16_t>((shard.slot_range.first.value + shard.slot_range.last.value) / 2)};
  Await("no shard is split", [&] {
    if (const std::optional<NodeIndex> leader = host_.LeaderOf(shard.shard)) {
      host_.machine(*leader).executor().Post([node = host_.node(*leader), shard, middle] {
        node->SplitShard(shard.shard,
                         {.child = ShardId(100), .at = middle, .shard_version = shard.version},
                         [](const absl::Status&) {});
      });
    }
    return record_.marks().contains("log.shard_split");
  });
  world_.RunFor(random_.Exponential(std::chrono::milliseconds(300)));
}

void SpaceWorld::TakeFreeSpace() {
  for (NodeIndex node = plan_.spares_one_disk ? 1 : 0; node < kFilledNodes; ++node) {
    SimDisk& disk = host_.machine(node).disk();
    if (plan_.fault == Fault::kProgramTakesInodes) {
      disk.SetCapacity(UINT64_MAX, disk.UsedInodes());
    } else {
      disk.SetCapacity(disk.UsedBytes());
    }
  }
}

void SpaceWorld::KeepTakingFreeSpace() {
  if (!is_filling_) return;
  TakeFreeSpace();
  world_.After(random_.Exponential(std::chrono::milliseconds(500)), EventKind::kWorld, kWorldNode,
               [this] { KeepTakingFreeSpace(); });
}

// The disks fill while node 0 has more uncommitted entries than a full follower usually takes. It
// then wins the election, and can commit those entries only together with a new one.
void SpaceWorld::LeaveUncommittedEntries() {
  const std::vector<sharding::ShardDescriptor> shards = host_.Shards();
  const auto led = std::ranges::find_if(
      shards, [&](const auto& one) { return host_.LeaderOf(one.shard) == NodeIndex{0}; });
  if (led == shards.end()) return;
  record_.Mark("space.uncommitted_entries");
  CutAllLinks(true);
  constexpr size_t kKeyBytes = 1000;
  uint64_t keys = std::min(ReservedBytesOn(1), ReservedBytesOn(2)) * 3 / 10 / kKeyBytes;
  for (uint64_t number = 0; keys > 0; ++number) {
    std::string key = absl::StrCat("absent/", number);
    key.resize(kKeyBytes, '.');
    if (!led->slot_range.Contains(sharding::SlotOf(key))) continue;
    --keys;
    node::WriteRequest request;
    request.context.deadline = host_.machine(0).clock().Now() + std::chrono::seconds(1);
    request.command = MakeBytes(kv::EncodeCommand({.operation = kv::Delete{key}}));
    host_.machine(0).executor().Post(
        [node = host_.node(0), request] { node->Write(request, [](const auto&) {}); });
  }
  // The followers free space by shrinking their logs, and the other program takes that too.
  for (int step = 0; step < 40; ++step) {
    TakeFreeSpace();
    world_.RunFor(std::chrono::milliseconds(100));
  }
  // The followers cannot elect each other while the link between them is still cut.
  network_.Isolate(0, kFilledNodes, false);
  world_.RunFor(std::chrono::seconds(3));
  network_.Isolate(1, kFilledNodes, false);
}

void SpaceWorld::DelaySpaceChecks(Duration delay) {
  for (const auto& machine : host_.machines()) {
    machine->disk().DelayReads(
        [delay](const std::string& path) { return path == "/data" ? delay : Duration::zero(); });
  }
}

// Clients go on writing until they are refused.
void SpaceWorld::FillDisks() {
  if (plan_.fault == Fault::kClientsFill) {
    if (HangsOneDisk()) {
      host_.machine(0).disk().Hang();
      world_.RunFor(std::chrono::seconds(10));
    }
    for (NodeIndex node = HangsOneDisk() ? 2 : 0; node < kFilledNodes; ++node) {
      SimDisk& disk = host_.machine(node).disk();
      disk.SetCapacity(disk.UsedBytes() + plan_.min_free_bytes);
    }
  } else {
    if (plan_.fault == Fault::kProgramFills && plan_.spares_one_disk &&
        world_.Stream("uncommitted").Chance(2, 3)) {
      LeaveUncommittedEntries();
    }
    is_filling_ = true;
    KeepTakingFreeSpace();
    if (random_.Chance(1, 2)) world_.RunFor(std::chrono::milliseconds(random_.Below(4'000)));
  }
  for (bool is_accepted = true; is_accepted && !record_.failed();) {
    if (keys_ * plan_.row_bytes > 4 * plan_.data_bytes) return record_.Fail("no write is refused");
    std::vector<kv::Operation> puts;
    while (puts.size() < plan_.window) puts.emplace_back(PutOf(keys_++));
    is_accepted = Perform("writes to full disks", std::move(puts), /*until_full=*/true);
  }
  keys_ -= plan_.window;
  if (plan_.fault == Fault::kProgramTakesInodes) {
    Await("no node says that it lacks inodes",
          [&] { return CountNodes([](const auto& node) { return node.disk.lacks_inodes; }) >= 2; });
  }
  for (NodeIndex node = 0; plan_.restarts && node < kFilledNodes && !record_.failed(); ++node) {
    host_.machine(node).Kill();
    if (is_filling_) TakeFreeSpace();
    host_.Start(node);
  }
  is_filling_ = is_filling_ && plan_.keeps_filling;
  CheckKey(0, /*exists=*/true);
}

// No write prompts the node to check its disk.
void SpaceWorld::FillAndFreeIdleDisk() {
  SimDisk& disk = host_.machine(0).disk();
  for (const bool is_full : {true, false}) {
    disk.SetCapacity(is_full ? disk.UsedBytes() : UINT64_MAX);
    world_.RunFor(std::chrono::seconds(3));
    if (!is_full && host_.node(0)->Status().log.disk_full)
      record_.Fail("promptness: an idle node does not notice that it has space again");
    if (is_full && plan_.rests && !record_.marks().contains("log.disk_low"))
      record_.Fail("promptness: an idle node does not notice that its disk is full");
  }
}

// The node is idle, so only its probe can notice. It may stop once its log has to write.
void SpaceWorld::RefuseWritesOnOneDisk() {
  world_.RunFor(std::chrono::seconds(30));
  host_.machine(0).disk().SetReadOnly(true);
  Await("a read-only disk is not reported", [&] {
    return host_.node(0) == nullptr || !host_.node(0)->Status().disk.write_error.empty();
  });
}

// Node 0 needs copies, and in a cluster of few shards has no room for them beside its old tables.
void SpaceWorld::ReturnWithLittleRoom() {
  host_.machine(0).Kill();
  std::vector<kv::Operation> puts;
  for (size_t key = 0; key < keys_ / 4; ++key) puts.emplace_back(PutOf(key));
  Perform("writes while a node is away", std::move(puts));
  world_.RunFor(std::chrono::seconds(25));
  SimDisk& disk = host_.machine(0).disk();
  disk.SetCapacity(disk.UsedBytes() + plan_.min_free_bytes * 5 / 4);
  if (!plan_.moves && random_.Chance(1, 2)) {
    host_.machine(1).Kill();
    world_.RunFor(std::chrono::seconds(2));
    host_.Start(0);
    world_.RunFor(std::chrono::seconds(10));
    if (record_.marks().contains("log.replica_tables_dropped"))
      record_.Fail("a replica has dropped its tables, although only one other has a state");
    host_.Start(1);
  } else {
    // It fails again during its first copy, for longer than the sender waits.
    host_.Start(0);
    const Duration end = world_.now() + std::chrono::seconds(5);
    while (world_.now() < end && !record_.marks().contains("log.snapshot_receive_started"))
      world_.RunFor(std::chrono::milliseconds(1));
    if (plan_.moves) {
      disk.Hang();
      Await("a hung disk holds up the copies for another node", [&] {
        BeginMove();
        const auto copy = host_.ReplicaOf(3, ShardId(node_.initial_shards));
        return copy.has_value() && !copy->raft.applied.is_none();
      });
    }
    host_.machine(0).Kill();
    world_.RunFor(std::chrono::seconds(20));
    host_.Start(0);
  }
  Await("a node stays behind", [&] { return CountNodes(HasCaughtUp) == host_.size(); });
  // A copy may leave less room than its largest table needs (docs/reference/storage.md).
  uint64_t largest = 0;
  const uint64_t room = disk.UnusedBytes() + ReservedBytesOn(0);
  for (const std::string& path : disk.FilesBelow("/data")) {
    if (path.ends_with(".ldb")) largest = std::max<uint64_t>(largest, disk.Peek(path).size());
  }
  if (largest + node_.space.tables < room) AwaitWell();
  disk.SetCapacity(UINT64_MAX);
}

void SpaceWorld::DeleteHalf() {
  std::vector<kv::Operation> deletes;
  // Repeated deletes make the log need more segments than the reserve has inodes.
  const bool repeats = plan_.fault == Fault::kProgramTakesInodes && plan_.window > 512;
  for (size_t key = 0; key < keys_; key += 2)
    deletes.insert(deletes.end(), repeats ? 16 : 1, kv::Delete{KeyOf(key)});
  const bool kept_filling = is_filling_;
  if (plan_.isolates_follower) {
    network_.Isolate(1, kFilledNodes, true);
  } else if (plan_.changes_leaders) {
    CutAllLinksSoon(/*times=*/3);
  }
  Perform("deletes", std::exchange(deletes, {}));
  if (plan_.isolates_follower) ReconnectFullFollower();
  is_filling_ = false;
  // The other program has taken what those deletes have freed.
  for (size_t key = 3; kept_filling && key < keys_; key += 2)
    deletes.emplace_back(kv::Delete{KeyOf(key)});
  Perform("further deletes", std::move(deletes));
}

// It must take its backlog no faster than it frees space, which leaves its log room for segments.
void SpaceWorld::ReconnectFullFollower() {
  SimDisk& disk = host_.machine(1).disk();
  disk.SetCapacity(disk.UsedBytes());
  CutAllLinks(true);
  world_.RunFor(std::chrono::seconds(2));
  CutAllLinks(false);
  const bool was_log_full = record_.marks().contains("log.log_disk_full");
  world_.RunFor(std::chrono::seconds(5));
  if (!was_log_full && record_.marks().contains("log.log_disk_full"))
    record_.Fail("a full follower's backlog has used up its reserve; " + DescribeDisks());
}

void SpaceWorld::CutAllLinks(bool are_cut) {
  for (NodeIndex node = 0; node < kFilledNodes; ++node)
    network_.Isolate(node, kFilledNodes, are_cut);
}

// The next leaders find their followers' room used up by entries that are not committed.
void SpaceWorld::CutAllLinksSoon(int times) {
  const Duration delay = random_.Exponential(std::chrono::milliseconds(times == 3 ? 5 : 1'000));
  world_.After(delay, EventKind::kWorld, kWorldNode, [this] { CutAllLinks(true); });
  world_.After(delay + std::chrono::seconds(2), EventKind::kWorld, kWorldNode, [=, this] {
    CutAllLinks(false);
    if (times > 1) CutAllLinksSoon(times - 1);
  });
}

void SpaceWorld::CheckRecovery() {
  if (record_.failed()) return;
  // Deletes free too few inodes, do not mend a disk, and free nothing on a node without rows.
  const bool needs_operator =
      plan_.fault == Fault::kProgramTakesInodes || plan_.fault == Fault::kReadOnly;
  for (NodeIndex node = 0; node < kFilledNodes; ++node) {
    if (!needs_operator && !host_.node(node)->Status().replicas.empty()) continue;
    host_.machine(node).disk().SetOptions({});
    if (!host_.machine(node).running()) host_.Start(node);
  }
  std::vector<kv::Operation> puts;
  for (int key = 0; key < 64; ++key) puts.emplace_back(kv::Put{absl::StrCat("probe/", key), "x"});
  Perform("writes after the deletes", std::move(puts));
  if (HangsOneDisk()) {
    host_.machine(0).Kill();
    host_.Start(0);
  }
  AwaitWell();
  CheckKey(0, /*exists=*/false);
  CheckKey(1, /*exists=*/true);
}

// Releasing the reserve frees nothing, as when a snapshot of the file system holds its blocks. The
// other nodes must go on, and this one must catch up once it has space.
void SpaceWorld::LoseReserve() {
  for (const auto& machine : host_.machines()) machine->disk().SetCapacity(UINT64_MAX);
  // This world has no balancer, which would move the leaderships away from a full node.
  for (const bool is_cut : {true, false}) {
    network_.Isolate(0, host_.size(), is_cut);
    world_.RunFor(std::chrono::seconds(5));
  }
  SimDisk& disk = host_.machine(0).disk();
  disk.SetCapacity(disk.UsedBytes() - ReservedBytesOn(0));
  waiting_log_.emplace(record_, host_.node(0)->Status());
  WatchWaitingLog();
  constexpr size_t kKeyBytes = 1000;
  std::vector<kv::Operation> deletes;
  while (deletes.size() * kKeyBytes < 3 * node_.log.segment_bytes)
    deletes.emplace_back(kv::Delete{std::string(kKeyBytes, "abcd"[deletes.size() % 4])});
  Perform("deletes beside a node without a reserve", std::move(deletes));
  world_.RunFor(std::chrono::seconds(2));
  waiting_log_.reset();
  disk.SetCapacity(UINT64_MAX);
  AwaitWell();
  CheckKey(1, /*exists=*/true);
}

void SpaceWorld::WatchWaitingLog() {
  if (!waiting_log_.has_value() || host_.node(0) == nullptr) return;
  waiting_log_->OnStatus(host_.node(0)->Status());
  world_.After(std::chrono::milliseconds(5), EventKind::kWorld, kWorldNode,
               [this] { WatchWaitingLog(); });
}

void SpaceWorld::AwaitWell() {
  const auto is_well = [](const node::NodeStatus& node) {
    return !node.log.disk_full && node.disk.write_error.empty() && HasCaughtUp(node);
  };
  Await("a node stays full or behind", [&] { return CountNodes(is_well) == host_.size(); });
}

std::string SpaceWorld::KeyOf(size_t number) const {
  std::string key =
      absl::StrFormat("%016x", plan_.has_scattered_keys ? Random(number).Next() : uint64_t{number});
  key.resize(plan_.key_bytes, '.');
  return key;
}

kv::Put SpaceWorld::PutOf(size_t number) const {
  return {.key = KeyOf(number), .value = std::string(plan_.row_bytes - plan_.key_bytes, 'v')};
}

bool SpaceWorld::Perform(const std::string& what, std::vector<kv::Operation> operations,
                         bool until_full) {
  struct Progress {
    std::deque<SharedBytes> unsent;
    size_t done = 0;
    size_t in_flight = 0;
    std::optional<node::Error> error;  // since the last pause
  };
  const auto progress = std::make_shared<Progress>();
  for (kv::Operation& operation : operations)
    progress->unsent.push_back(MakeBytes(kv::EncodeCommand({.operation = std::move(operation)})));
  record_.Trace(what + " begin; " + DescribeDisks());
  Duration give_up_at = world_.now() + std::chrono::minutes(1);
  while (!record_.failed() && progress->done < operations.size()) {
    const size_t done = progress->done;
    // The first disk may be read-only, and its node may stop. The second node may be isolated.
    const auto at =
        static_cast<NodeIndex>(random_.Between(plan_.isolates_follower ? 2 : 1, kFilledNodes - 1));
    for (; progress->in_flight < plan_.window && !progress->unsent.empty(); ++progress->in_flight) {
      ++sent_;
      node::WriteRequest request;
      request.context.deadline = host_.machine(at).clock().Now() + std::chrono::seconds(10);
      request.command = std::move(progress->unsent.front());
      progress->unsent.pop_front();
      host_.machine(at).executor().Post([node = host_.node(at), progress, request] {
        node->Write(request, [progress, command = request.command](const node::WriteReply& reply) {
          --progress->in_flight;
          if (reply.error.ok()) return void(++progress->done);
          progress->error = reply.error;
          progress->unsent.push_back(command);
        });
      });
    }
    world_.RunFor(std::chrono::milliseconds(10));
    acknowledged_ += progress->done - done;
    if (progress->done > done) give_up_at = world_.now() + std::chrono::minutes(1);
    const std::optional<node::Error> error = std::exchange(progress->error, std::nullopt);
    if (!error.has_value()) continue;
    record_.Trace(error->message + "; " + DescribeDisks());
    if (until_full && error->reason == node::Reason::kDiskFull) {
      Await("a write is never answered", [&] { return progress->in_flight == 0; });
      return false;
    }
    if (world_.now() > give_up_at) {
      record_.Fail(absl::StrCat("liveness: ", what, " stall after ", progress->done, " of ",
                                operations.size(), ": ", error->message, "; ", DescribeDisks()));
    }
    const size_t before_pause = progress->done;
    world_.RunFor(std::chrono::milliseconds(300));
    acknowledged_ += progress->done - before_pause;
  }
  return !record_.failed();
}

void SpaceWorld::CheckKey(size_t number, bool exists) {
  const auto found = std::make_shared<std::optional<bool>>();
  Await("a key cannot be read", [&] {
    node::ReadRequest request;
    request.context.deadline = host_.machine(1).clock().Now() + std::chrono::seconds(1);
    request.read.operation = kv::Get{KeyOf(number)};
    host_.machine(1).executor().Post([node = host_.node(1), request, found] {
      node->Read(request, [found](const node::ReadReply& reply) {
        if (reply.error.ok())
          *found = !reply.result.rows.empty() && reply.result.rows[0].has_value();
      });
    });
    return found->has_value();
  });
  if (found->value_or(exists) != exists)
    record_.Fail(exists ? "a written key is missing" : "a deleted key is back");
}

// Does nothing once the run has failed.
void SpaceWorld::Await(const std::string& what, const std::function<bool()>& is_done) {
  const Duration end = world_.now() + std::chrono::minutes(2);
  while (!record_.failed() && !is_done()) {
    if (world_.now() >= end) return record_.Fail("liveness: " + what + "; " + DescribeDisks());
    world_.RunFor(std::chrono::milliseconds(100));
  }
}

size_t SpaceWorld::CountNodes(
    const std::function<bool(const node::NodeStatus&)>& is_counted) const {
  size_t count = 0;
  for (NodeIndex node = 0; node < host_.size(); ++node) {
    if (host_.node(node) != nullptr && is_counted(host_.node(node)->Status())) ++count;
  }
  return count;
}

uint64_t SpaceWorld::ReservedBytesOn(NodeIndex node) const {
  const SimDisk& disk = host_.machine(node).disk();
  uint64_t bytes = 0;
  for (const std::string& path : disk.FilesBelow("/data")) {
    if (path.ends_with("/RESERVE")) bytes += disk.Peek(path).size();
  }
  return bytes;
}

std::string SpaceWorld::DescribeDisks() const {
  std::string text = "KiB free/reserved/log/tables:";
  for (NodeIndex node = 0; node < kFilledNodes; ++node) {
    const SimDisk& disk = host_.machine(node).disk();
    const uint64_t reserved = ReservedBytesOn(node);
    uint64_t log = 0;
    for (const std::string& path : disk.FilesBelow("/data")) {
      if (path.starts_with("/data/log/")) log += disk.Peek(path).size();
    }
    absl::StrAppend(&text, " ", std::min<uint64_t>(disk.UnusedBytes() >> 10, 99'999), "/",
                    reserved >> 10, "/", log >> 10, "/", (disk.UsedBytes() - reserved - log) >> 10);
  }
  return text;
}

}  // namespace

RunResult RunSpaceWorld(const RunRequest& request) { return SpaceWorld(request).Run(); }

}  // namespace flotilla::simulation
