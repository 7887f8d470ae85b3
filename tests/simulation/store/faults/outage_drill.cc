#include "tests/simulation/store/faults/outage_drill.h"

#include <chrono>

#include "absl/strings/str_cat.h"
#include "kv/command.h"

namespace flotilla::simulation::store {

namespace {

using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;

constexpr int kDrillKeys = 6;
// The machines are off for this long, and for the time that the drill skips.
constexpr Duration kDrillDowntime = seconds(1);
// This allows for an election, and for the wait for a clock that stays away.
constexpr Duration kDrillPatience = seconds(20);

std::string DrillKey(int key) { return absl::StrCat("outage/", key); }
bool OutlastsOutage(int key) { return key % 2 == 0; }

// Clocks that differ by less than a second count as right.
Duration DrawClockError(Random& random) {
  const Duration error = seconds(2 << random.Below(20));
  return random.Chance(1, 2) ? error : -error;
}

}  // namespace

OutageDrill::OutageDrill(ClusterRun& run, const KnownShards& shards, InspectingRunner& runner,
                         Supervisor& supervisor, PromisedTime& time)
    : run_(run),
      shards_(shards),
      runner_(runner),
      supervisor_(supervisor),
      time_(time),
      random_(run.world.Stream("outage drill")),
      wrong_node_(static_cast<NodeIndex>(random_.Below(run.options.nodes))) {}

void OutageDrill::JumpWrongClock(Random& random) {
  const Duration error = random.Chance(1, 4) ? Duration::zero() : DrawClockError(random);
  if (!run_.faults.Begin(absl::StrCat("wall clock of ", wrong_node_))) return;
  SetWrongClock(wrong_node_, error);
}

void OutageDrill::SetWrongClock(NodeIndex node, Duration error) {
  run_.host->machine(wrong_node_).clock().JumpWall(-wrong_by_);
  wrong_node_ = node;
  wrong_by_ = error;
  run_.host->machine(node).clock().JumpWall(error);
  run_.record.Trace(absl::StrCat("clock of node ", node, " errs by ", error / seconds(1), " s"));
}

void OutageDrill::JumpAllClocks(Duration by) {
  for (const auto& machine : run_.host->machines()) machine->clock().JumpWall(by);
}

void OutageDrill::Run() {
  if (random_.Chance(1, 3)) {
    run_.record.Mark("expiry.corrected_jump");
    for (const Duration by : {hours(24 * 365), hours(-24 * 365)}) {
      JumpAllClocks(by);
      // The nodes read each other's clocks, and then each leader logs a tick.
      RunFor(seconds(2));
    }
  }
  const Duration skipped =
      random_.Chance(1, 2) ? Duration::zero() : minutes(15 << random_.Below(10));
  for (int key = 0; key < kDrillKeys; ++key) {
    const Duration rest = OutlastsOutage(key) ? Duration(minutes(5)) : kDrillDowntime / 2;
    const auto ttl_ms = static_cast<uint64_t>((skipped + rest) / milliseconds(1));
    Write(kv::Put{DrillKey(key), "1", ttl_ms});
  }
  PowerOffAll(skipped);
  const std::optional<NodeIndex> absent = DrawAbsentNode();
  StartNodes(absent);
  is_probing_ = true;
  if (time_.GoesByMajority() && !absent.has_value() && random_.Chance(1, 2)) KillFirstLeader();
  Await("the shards do not serve after an outage", [&] { return ProbeKeys(absent); });
  is_probing_ = false;
  for (int key = 0; key < kDrillKeys; ++key) Write(kv::Delete{DrillKey(key)});
}

void OutageDrill::WriteKeys(milliseconds ttl) {
  for (int key = 0; key < kDrillKeys; ++key)
    Write(kv::Put{DrillKey(key), "1", static_cast<uint64_t>(ttl.count())});
}

void OutageDrill::Await(const std::string& what, const std::function<bool()>& done) {
  const Duration end = run_.world.now() + kDrillPatience;
  while (!run_.record.failed() && !done()) {
    if (run_.world.now() >= end) return run_.record.Fail("liveness: " + what);
    RunFor(milliseconds(5));
  }
}

void OutageDrill::Write(const kv::Operation& operation) {
  is_written_ = false;
  Await("a write of the outage drill fails", [&] {
    const auto node = static_cast<NodeIndex>(random_.Below(run_.host->size()));
    if (is_written_.value_or(true) || run_.host->node(node) == nullptr) {
      return is_written_.value_or(false);
    }
    is_written_.reset();
    run_.host->machine(node).executor().Post([this, node, operation] {
      node::WriteRequest request;
      request.context.deadline = run_.host->machine(node).clock().Now() + seconds(2);
      request.command = MakeBytes(kv::EncodeCommand({.operation = operation}));
      run_.host->node(node)->Write(std::move(request), [this](const node::WriteReply& reply) {
        is_written_ = reply.error.ok();
      });
    });
    return false;
  });
}

void OutageDrill::PowerOffAll(Duration skipped) {
  run_.record.Mark(skipped > Duration::zero() ? "expiry.long_outage" : "expiry.outage");
  if (wrong_by_ != Duration::zero()) run_.record.Mark("expiry.wrong_clock_before_outage");
  for (NodeIndex node = 0; node < run_.host->size(); ++node) run_.nemesis->Crash(node, true);
  down_at_ = run_.world.now();
  RunFor(kDrillDowntime);
  JumpAllClocks(skipped);
  time_.OnSkipped(skipped);
  if (time_.HasTrueClocks() || random_.Chance(1, 4)) return;
  run_.record.Mark("expiry.wrong_clock_after_outage");
  const auto node = static_cast<NodeIndex>(random_.Below(run_.host->size()));
  SetWrongClock(node, DrawClockError(random_));
}

std::optional<NodeIndex> OutageDrill::DrawAbsentNode() {
  if (!time_.GoesByMajority() || !random_.Chance(1, 3)) return std::nullopt;
  run_.record.Mark("expiry.node_stays_down");
  // A right clock and one that is behind do not vouch for the outage.
  if (wrong_by_ < Duration::zero()) return wrong_node_;
  return static_cast<NodeIndex>(random_.Below(run_.host->size()));
}

void OutageDrill::StartNodes(std::optional<NodeIndex> absent) {
  const uint64_t spread_ms = time_.GoesByMajority() && random_.Chance(1, 2) ? 3000 : 0;
  // A clock that is behind does most harm in the first majority, while a right one is missing.
  const bool is_one_late = time_.GoesByMajority() && spread_ms == 0 && wrong_by_ < Duration::zero();
  for (NodeIndex node = 0; node < run_.host->size(); ++node) {
    if (node == absent) continue;
    const bool is_late = is_one_late && node == (wrong_node_ + 1) % run_.host->size();
    run_.After(milliseconds(is_late ? 3000 : random_.Between(0, spread_ms)),
               [this, node] { supervisor_.StartSoon(node); });
  }
}

void OutageDrill::KillFirstLeader() {
  Await("no leader is elected after an outage", [this] {
    ProbeKeys(std::nullopt);
    return !shards_.Leaders().empty();
  });
  if (run_.record.failed()) return;
  const NodeIndex leader = random_.Pick(shards_.Leaders());
  RunFor(random_.Exponential(milliseconds(3)));
  run_.record.Mark("expiry.first_leader_lost");
  run_.nemesis->Crash(leader, true);
  run_.After(milliseconds(random_.Between(1, 500)),
             [this, leader] { supervisor_.StartSoon(leader); });
}

// A linearizable read always waits at each node, so it meets the first moment of service.
bool OutageDrill::ProbeKeys(std::optional<NodeIndex> absent) {
  bool are_all_answered = true;
  for (NodeIndex node = 0; node < run_.host->size(); ++node) {
    const bool is_up = run_.host->node(node) != nullptr;
    for (int key = 0; key < kDrillKeys && node != absent; ++key) {
      Probe& probe = probes_[{node, key}];
      are_all_answered = are_all_answered && is_up && probe.is_answered;
      if (!is_up || probe.is_answered) continue;
      if (!OutlastsOutage(key) && random_.Chance(1, 8)) Read(node, key, node::ReadLevel::kStale);
      const uint64_t life = run_.host->machine(node).life();
      if (std::exchange(probe.life, life) != life) Read(node, key, node::ReadLevel::kLinearizable);
    }
  }
  return are_all_answered;
}

void OutageDrill::Read(NodeIndex node, int key, node::ReadLevel level) {
  run_.host->machine(node).executor().Post([this, node, key, level] {
    node::ReadRequest request;
    request.context.deadline = run_.host->machine(node).clock().Now() + seconds(2);
    request.level = level;
    request.read.operation = kv::Get{DrillKey(key)};
    run_.host->node(node)->Read(std::move(request),
                                [this, node, key, level](const node::ReadReply& reply) {
                                  if (level == node::ReadLevel::kLinearizable) {
                                    probes_[{node, key}] = {.is_answered = reply.error.ok()};
                                  }
                                  if (reply.error.ok() && is_probing_) Judge(key, level, reply);
                                });
  });
}

void OutageDrill::Judge(int key, node::ReadLevel level, const node::ReadReply& reply) {
  const bool exists = !reply.result.rows.empty() && reply.result.rows.front().has_value();
  // A stale read may show what was true before the outage, if it says so.
  if (level == node::ReadLevel::kStale && reply.lag >= run_.world.now() - down_at_) return;
  if (exists == OutlastsOutage(key)) return;
  run_.record.Fail(absl::StrCat(exists ? "expires late: " : "expires early: ", DrillKey(key),
                                exists ? " outlives an outage" : " is gone after an outage"));
}

}  // namespace flotilla::simulation::store
