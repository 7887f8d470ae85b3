#include "tests/simulation/store/store_world.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "flotilla/v1/cluster_service.pb.h"
#include "kv/metadata/metadata.h"
#include "tests/simulation/cluster/healing_cluster.h"
#include "tests/simulation/cluster/world/health_judge.h"
#include "tests/simulation/faults/shrunk_limits.h"
#include "tests/simulation/store/callers/administrator.h"
#include "tests/simulation/store/callers/backups.h"
#include "tests/simulation/store/callers/callers.h"
#include "tests/simulation/store/callers/watchers.h"
#include "tests/simulation/store/faults/lagging_leaders.h"
#include "tests/simulation/store/faults/lock_drill.h"
#include "tests/simulation/store/faults/outage_drill.h"
#include "tests/simulation/store/faults/step_faults.h"
#include "tests/simulation/store/oracle/leftovers.h"
#include "tests/simulation/store/oracle/log_oracle.h"

namespace flotilla::simulation::store {

namespace {

using std::chrono::milliseconds;

// This covers the pause between two reaps, and the delays of a commit.
constexpr Duration kLatenessMax = milliseconds(300);
constexpr Duration kBetweenLatenessChecks = milliseconds(100);
// Shards count as stable when no leader has changed and no node has restarted for this long.
constexpr Duration kStableAfter = milliseconds(500);

class StoreWorld {
 public:
  StoreWorld(const RunRequest& request, const std::set<Feature>& focus)
      : options_(StoreOptions::Draw(request, focus)),
        cluster_(request, options_.cluster, Events(),
                 [](NodeIndex, const absl::Status&) { return false; }) {}

  RunResult Run() {
    for (const auto phase :
         {&StoreWorld::Start, &StoreWorld::RunFaults, &StoreWorld::OutlastFaults,
          &StoreWorld::HealAll, &StoreWorld::Disturb, &StoreWorld::Drain, &StoreWorld::Check}) {
      if (!run_.record.failed()) (this->*phase)();
    }
    return cluster_.Finish(context_.requests, context_.served);
  }

 private:
  ClusterHost::Events Events();
  void Start();
  void RunFaults();
  void ChangeSettings();
  void Heal() {
    cluster_.Heal();
    callers_.RestUntil(Duration::max());
  }
  void OutlastFaults();
  void LoseOneKindOfMessage();
  void HealAll();
  void DemandProgress();
  void UseLeasesAlone();
  void Disturb();
  void ExpireKeysAfterElection(NodeIndex leader);
  void CutAllLinks(Duration time, NodeIndex dying);
  void Drain();
  void Check();
  // Repeats itself until the run ends.
  void CheckLateness();
  void AllowForLogWaits(const std::vector<node::ReplicaStatus>& leaders);
  std::vector<node::ReplicaStatus> Leaders() const;
  // The lives of the nodes and the terms of the leaders; empty while any of them is missing.
  std::vector<uint64_t> Regime(const std::vector<node::ReplicaStatus>& leaders) const;
  void Require(const std::string& broken) {
    if (!broken.empty()) run_.record.Fail(broken);
  }

  const StoreOptions options_;
  HealingCluster cluster_;
  ClusterRun& run_ = cluster_.run();
  Random random_ = run_.world.Stream("store world");
  PromisedTime time_{run_, options_.has_one_wrong_clock};
  KeyOracle keys_{run_, time_, options_.all_keys};
  TxnOracle txns_{run_};
  LogOracle log_{run_, keys_, txns_};
  HealthJudge health_{run_};
  AccessChecker access_{run_, run_.options.server.access_max_age};
  CallerContext context_{options_, run_, time_, keys_, access_};
  Callers callers_{context_};
  Watchers watchers_{context_};
  Backups backups_{context_, cluster_.runner()};
  OutageDrill outage_{run_, cluster_.shards(), cluster_.runner(), cluster_.supervisor(), time_};
  std::optional<Administrator> administrator_;
  std::optional<StepFaults> step_faults_;
  std::optional<LaggingLeaders> lagging_leaders_;
  bool has_outage_ = false;
  bool checks_lateness_ = false;
  size_t end_of_calls_ = 0;  // in the timeline
  std::vector<uint64_t> regime_;
  Duration regime_since_{};
  // Each leader's status at the last two checks, the older one first.
  std::map<ShardId, std::array<raft::RaftStatus, 2>> earlier_logs_;
  // The shards' clocks have counted all time since then.
  std::optional<Duration> counts_since_;
};

ClusterHost::Events StoreWorld::Events() {
  ClusterHost::Events events;
  events.newest = [this](ShardId shard, const auto& batch, const auto& state) {
    log_.OnNewest(shard, batch, state);
    if (shard != kv::kMetadataShard) access_.OnRows(batch);
  };
  events.sent = [this](NodeIndex, std::string_view envelope) { log_.OnSent(envelope); };
  events.logged = [this](NodeIndex node, std::string_view event) {
    if (lagging_leaders_.has_value()) lagging_leaders_->OnLogged(node, event);
  };
  events.starting = [](NodeIndex node, node::NodeOptions& options) {
    options.advertise_redis = "n" + std::to_string(node) + ":6173";
    options.advertise_redis_cluster = "n" + std::to_string(node) + ":6174";
  };
  events.ending = [this](NodeIndex) {
    // Only a majority of true wall clocks can tell how long a node was down.
    if (time_.drift_ppm() > 0 || (!time_.HasTrueClocks() && !has_outage_)) counts_since_.reset();
  };
  return events;
}

void StoreWorld::Start() {
  cluster_.runner().Observe([this] { health_.JudgeWhenDue(); });
  cluster_.Form(run_.options.machines());
  run_.network.SetAllLinks(LinkOptions());
  cluster_.Await([this] {
    return log_.shard_count() >= run_.options.node.initial_shards
               ? ""
               : "liveness: a shard applies nothing";
  });
  if (options_.Has(Feature::kUsers)) {
    administrator_.emplace(cluster_, context_);
    // Switching access control on needs every node, which many runs never have under faults.
    if (random_.Chance(2, 3)) administrator_->AwaitAccessControl(12);
    cluster_.Repeat(milliseconds(random_.Between(30, 400)),
                    [this] { administrator_->ChangeSomething(); });
  }
  run_.network.SetAllLinks(run_.options.links);
  callers_.Start();
  if (options_.Has(Feature::kWatches)) watchers_.Start();
  if (options_.Has(Feature::kSettings))
    cluster_.Repeat(milliseconds(500), [this] { ChangeSettings(); });
  // All deadlines have passed by the end of a run, so their index is audited along the way.
  cluster_.Repeat(milliseconds(500), [this] { log_.Audit(); });
}

void StoreWorld::ChangeSettings() {
  const std::optional<NodeIndex> leader = run_.host->LeaderOf(kv::kMetadataShard);
  if (!leader.has_value()) return;
  const auto more = static_cast<uint64_t>(run_.world.now() / milliseconds(1));
  v1::UpdateClusterSettingsRequest update;
  update.mutable_settings()->set_max_command_bytes(run_.options.node.limits.max_command_bytes +
                                                   more);
  update.mutable_settings()->set_min_shards_per_node(random_.Below(3));
  context_.ports.Call({*leader, context_.logins[0]}, "ClusterService/UpdateClusterSettings", update,
                      [this](const grpc::Status& status, const auto&) {
                        if (status.ok()) run_.record.Mark("cluster.settings_changed");
                      });
}

void StoreWorld::RunFaults() {
  const std::optional<Feature> locking = options_.splits_under_locks_of;
  const bool has_lock_drill = locking.has_value() || options_.watches_stuck_transaction;
  if (random_.Chance(2, 3) || has_lock_drill) step_faults_.emplace(run_);
  if (has_lock_drill) {
    const LockDrill drill{cluster_, *step_faults_, callers_, watchers_, random_};
    locking.has_value() ? drill.SplitUnderLocks(*locking) : drill.WatchStuckTransaction();
  }
  if (step_faults_.has_value() && options_.Has(Feature::kUsers)) step_faults_->AddLostReads();
  if (options_.has_lagging_leaders) lagging_leaders_.emplace(run_, callers_);
  run_.faults.Add("wrong clock", milliseconds(options_.has_one_wrong_clock ? 2'000 : 0),
                  [this](Random& random) { outage_.JumpWrongClock(random); });
  if (!options_.Has(Feature::kBackups)) return cluster_.InjectFaults();
  run_.faults.Start();
  // A backup may not end before the faults and the load do.
  run_.After(run_.options.safety_time, [this] {
    if (run_.safety_phase) Heal();
  });
  backups_.Follow(run_.options.safety_time);
}

// Clients stay away from the broken machines, as they would behind a load balancer.
void StoreWorld::OutlastFaults() {
  if (run_.world.Stream("outlast").Chance(1, 2)) return LoseOneKindOfMessage();
  callers_.RestUntil(Duration::max());
  // Switching access control on needs every node.
  if (administrator_.has_value()) {
    Heal();
    administrator_->AwaitAccessControl(1);
  }
  const std::set<NodeIndex> minority = cluster_.HealMajority();
  if (minority.empty()) return;
  context_.ports.Avoid(minority);
  cluster_.runner().RunUntil(cluster_.supervisor().noticed_at());
  DemandProgress();
  cluster_.Await([this] { return watchers_.WhatIsOwed(); });
  run_.record.Mark("cluster.faults_outlasted");
  context_.is_settled = false;
  counts_since_.reset();
  // The restart ends what their clients have left behind.
  for (const NodeIndex node : minority) run_.nemesis->Crash(node, /*power_off=*/false);
  context_.ports.Avoid({});
}

// Among other faults, the next change of leader repeats everything and so hides a missing retry.
void StoreWorld::LoseOneKindOfMessage() {
  using enum MessageKind;
  Random random = run_.world.Stream("one kind of message");
  if (random.Chance(1, 3)) return;
  Heal();
  cluster_.Settle();
  if (!step_faults_.has_value()) step_faults_.emplace(run_);
  const Duration time = milliseconds(random.Between(2'000, 5'000));
  const auto kind = random.Pick<MessageKind>({kReadIndexRequest, kReadIndexResponse, kForwardedRead,
                                              kReadAnswer, kForwardedWrite, kWriteAnswer});
  // Blocked clients have no deadline, so nobody repeats the read that should have woken them. Only
  // a loss that begins between their check and that read shows this.
  const bool blocks = options_.Has(Feature::kCollections) && random.Chance(1, 2);
  for (int left = blocks ? 5 : 1; left > 0; --left) {
    callers_.RestUntil({});
    const Duration begin = run_.world.now() + milliseconds(blocks ? 100 : 300);
    if (blocks) callers_.UseOnly("blocked clients", begin);
    cluster_.runner().RunUntil(begin);
    step_faults_->LoseUntil(begin + time, blocks ? kReadIndexRequest : kind);
    callers_.RestUntil(Duration::max());
    cluster_.runner().RunUntil(begin + time);
  }
}

void StoreWorld::HealAll() {
  // The outage drill needs three fixed replicas, clocks that it controls, and no login.
  has_outage_ = options_.Has(Feature::kTtls) && run_.host->size() == 3 &&
                !run_.options.HasMembershipChanges() && time_.drift_ppm() == 0 &&
                !administrator_.has_value() &&
                (random_.Chance(1, 2) || options_.has_one_wrong_clock);
  Heal();
  if (!has_outage_) cluster_.MaybeBreakOneLink();
  if (administrator_.has_value()) administrator_->AwaitAccessControl(1);
  DemandProgress();
}

void StoreWorld::DemandProgress() {
  cluster_.Settle();
  context_.is_settled = true;
  if (!std::exchange(checks_lateness_, true)) CheckLateness();
  callers_.DemandProgress(cluster_.supervisor().core());
  cluster_.Await([this] { return callers_.WhatIsOwed(); });
  if (options_.Has(Feature::kLeases)) UseLeasesAlone();
  if (administrator_.has_value()) {
    administrator_->MaybeOutlastToken();
    administrator_->MaybeOutlastPassword();
  }
  if (options_.Has(Feature::kBackups))
    cluster_.Await([this] { return backups_.Follow({}) ? "" : "liveness: no backup succeeds"; });
  cluster_.Await([this] {
    return counts_since_ ? txns_.Unfinished() : "liveness: the leaders keep changing";
  });
}

// A queue for a lock, and the end of a lease among transactions, both need a leased key to last.
// The callers' writes seldom allow that.
void StoreWorld::UseLeasesAlone() {
  const auto run_for = [this](Duration time) {
    cluster_.runner().RunUntil(run_.world.now() + time);
  };
  if (random_.Chance(1, 4)) {
    cluster_.Await([&] { return callers_.leases().AwaitLockInTurn(run_for); });
  } else if (options_.ends_lease_among_transactions) {
    callers_.leases().EndLeaseAmongTransactions(run_for);
  }
  cluster_.Await([this] { return callers_.WhatIsOwed(); });
}

// The keys and leases that the callers have left must count the time that this takes.
void StoreWorld::Disturb() {
  end_of_calls_ = has_outage_ ? keys_.timeline().size() : SIZE_MAX;
  if (has_outage_) {
    cluster_.supervisor().SetCore({});
    outage_.Run();
    return cluster_.Heal();
  }
  const ShardId shard = random_.Pick(cluster_.shards().all()).shard;
  const std::optional<NodeIndex> leader = run_.host->LeaderOf(shard);
  if (!leader.has_value()) return;
  if (options_.Has(Feature::kTtls) && !time_.GoesByMajority() && time_.HasTrueClocks() &&
      !administrator_.has_value()) {
    return ExpireKeysAfterElection(*leader);
  }
  if (random_.Chance(1, 2)) {
    run_.record.Mark("expiry.leader_lost");
    // An ordinary election is shorter than the lateness that is allowed.
    if (random_.Chance(2, 3)) CutAllLinks(milliseconds(1'000), *leader);
    return run_.nemesis->Crash(*leader, true);
  }
  run_.host->node(*leader)->TransferLeadership(shard, NodeOf((*leader + 1) % run_.host->size()),
                                               [](const absl::Status&) {});
}

// Without the majority's wall clocks, only the next leader's own count covers a long election. The
// callers seldom leave a key that expires just after one.
void StoreWorld::ExpireKeysAfterElection(NodeIndex leader) {
  constexpr milliseconds kTtl{4'000};
  end_of_calls_ = keys_.timeline().size();
  outage_.WriteKeys(kTtl);
  CutAllLinks(milliseconds(1'000), leader);
  run_.nemesis->Crash(leader, true);
  cluster_.runner().RunUntil(run_.world.now() + kTtl + 2 * kLatenessMax);
}

void StoreWorld::CutAllLinks(Duration time, NodeIndex dying) {
  // A leader that survives may deliver an entry after the cut, and only then be deposed.
  for (const sharding::ShardDescriptor& shard : run_.host->Shards()) {
    if (shard.shard != kv::kMetadataShard && run_.host->LeaderOf(shard.shard) != dying)
      keys_.AllowReplicationDelay(shard.slot_range, time);
  }
  for (NodeIndex from = 0; from < run_.host->size(); ++from) {
    for (NodeIndex to = 0; to < run_.host->size(); ++to) {
      if (from == to || run_.network.blocked(from, to)) continue;
      run_.network.Block(from, to, true);
      run_.After(time, [=, this] { run_.network.Block(from, to, false); });
    }
  }
}

// An abandoned view lasts for a minute, which only some runs wait for.
void StoreWorld::Drain() {
  cluster_.Await([this] { return FindLeftover(run_, {}); });
  cluster_.Await([this] { return watchers_.WhatIsOwed(); });
  watchers_.Stop();
  const KeptState kept{
      .history = run_.options.node.history_retention > kShortRetentionMax || random_.Chance(1, 2),
      .views = !random_.Chance(1, 20)};
  cluster_.Await([this, kept] { return FindLeftover(run_, kept); });
}

void StoreWorld::Check() {
  Require(txns_.Unfinished());
  Require(CheckCalls(keys_.timeline(), std::min(end_of_calls_, keys_.timeline().size()),
                     context_.history));
  log_.Audit();
  backups_.Check();
}

void StoreWorld::CheckLateness() {
  const Duration now = run_.world.now();
  const std::vector<node::ReplicaStatus> leaders = Leaders();
  const std::vector<uint64_t> regime = Regime(leaders);
  if (std::exchange(regime_, regime) != regime || regime.empty()) regime_since_ = now;
  // Behind a broken link, a restarted node misses requests until it has found a relay.
  const milliseconds relay_search(run_.record.marks().contains("cluster.link_stays_broken") ? 1'000
                                                                                            : 0);
  watchers_.SetStableSince(regime.empty() ? Duration::max() : regime_since_ + relay_search);
  if (now - regime_since_ >= kStableAfter) {
    AllowForLogWaits(leaders);
    if (!counts_since_.has_value()) counts_since_ = now;
    // A stall that began among the faults may last into the healed cluster.
    if (run_.options.machine.disk.stall == 0)
      Require(keys_.Overdue(now - kLatenessMax, *counts_since_));
  }
  run_.After(kBetweenLatenessChecks, [this] { CheckLateness(); });
}

// A leader applies a reap, and proposes the next one, only after its own disk has the entry. A reap
// also waits behind the callers' entries, which is excused only while the commit index advances.
void StoreWorld::AllowForLogWaits(const std::vector<node::ReplicaStatus>& leaders) {
  for (const node::ReplicaStatus& leader : leaders) {
    if (leader.shard == kv::kMetadataShard) continue;
    const raft::RaftStatus& now = leader.raft;
    auto& [older, newer] = earlier_logs_[leader.shard];
    const bool waits_for_disk = newer.durable < newer.commit && now.durable == newer.durable;
    const bool waits_for_others =
        now.term == older.term && older.commit < now.commit && now.commit < older.last_index;
    if (waits_for_disk || waits_for_others)
      keys_.AllowLogWait(leader.slot_range, kBetweenLatenessChecks);
    older = std::exchange(newer, now);
  }
}

std::vector<node::ReplicaStatus> StoreWorld::Leaders() const {
  std::vector<node::ReplicaStatus> leaders;
  for (NodeIndex node = 0; node < run_.host->size(); ++node) {
    if (context_.ports.ServerAt(node) == nullptr) continue;
    for (const node::ReplicaStatus& replica : run_.host->node(node)->Status().replicas) {
      if (replica.raft.role == raft::Role::kLeader) leaders.push_back(replica);
    }
  }
  return leaders;
}

std::vector<uint64_t> StoreWorld::Regime(const std::vector<node::ReplicaStatus>& leaders) const {
  if (!context_.is_settled || log_.AwaitsFirstTick() || leaders.size() != log_.shard_count())
    return {};
  std::vector<uint64_t> regime;
  for (NodeIndex node = 0; node < run_.host->size(); ++node) {
    if (context_.ports.avoided().contains(node)) continue;
    if (run_.host->node(node) == nullptr || run_.host->IsStopping(node)) return {};
    regime.push_back(run_.host->machine(node).life());
  }
  for (const node::ReplicaStatus& leader : leaders) {
    regime.push_back(leader.shard.value());
    regime.push_back(leader.raft.term.value());
  }
  return regime;
}

// Situations that are rare enough to be lost by a change to the world.
constexpr std::string_view kRareSituations =
    "backup.point_checked call.batch_undone call.in_cluster_wide_session call.denied call.refused "
    "call.unknown channel.message_missed "
    "blocking.hung_up blocking.timed_out "
    "check.health_tolerates check.operator_answer cluster.faults_outlasted "
    "cluster.disk_stays_hung cluster.one_kind_of_message_lost "
    "cluster.minority_never_healed cluster.process_stays_frozen cluster.size_limit_stays "
    "log.peer_avoided redis.script_in_multi txn.long_chain "
    "cluster.link_stays_broken cluster.membership_changed cluster.settings_changed "
    "cluster.shard_split cluster.transferred error.REASON_DISK_FULL error.REASON_TXN_CONFLICT "
    "error.REASON_QUOTA_EXCEEDED error.REASON_RATE_LIMITED lock.served_in_order redis.moved "
    "error.REASON_UNAUTHENTICATED expiry.corrected_jump expiry.first_leader_lost "
    "expiry.leader_lost expiry.led_after_snapshot expiry.long_outage expiry.node_stays_down "
    "expiry.outage expiry.wrong_clock_after_outage expiry.wrong_clock_before_outage "
    "lease.key_expired lease.loss_checked lock.waiter_woken log.scrub_finished "
    "log.snapshot_installed nemesis.clock redis.hash_paged redis.keys_reserved "
    "redis.reply_too_large "
    "redis.split_with_reservation redis.watch_broke redis.watch_held snapshot.hold_lapsed "
    "snapshot.hold_met_locks snapshot.split_with_hold snapshot.turn_shared snapshot.write_waited "
    "txn.aborted txn.answer_refused_by_session txn.answer_replayed txn.answered_without_writes "
    "txn.commit_shared redis.members_paged tree.pages_dropped tree.three_levels "
    "txn.committed_at_once txn.committed_in_three_shards txn.condition_false_in_participant "
    "txn.copy_of_record_forgotten txn.decided_by_next_leader txn.decided_in_child "
    "txn.expired_under_intent txn.expired_under_shared_lock txn.finished_in_child "
    "txn.finishes_lost txn.intents_recorded txn.lease_was_ending txn.prepared_in_part "
    "txn.range_delete_waited txn.revocation_waited txn.split_between_intents txn.step_delayed "
    "txn.write_waited "
    "users.change_repeated users.change_unknown users.disabled users.enabled users.served "
    "users.served_in_lease users.token_outlasted users.password_outlasted "
    "watch.change_saved watch.compacted watch.foreign_cursor_refused "
    "watch.lag_checked watch.listing_paged watch.old_cursor watch.over_http watch.range_lapsed "
    "watch.trimmed_by_age watch.trimmed_by_size watch.write_over_expired";

}  // namespace

RunResult RunStoreWorld(const RunRequest& request, const std::set<Feature>& focus) {
  const ShrunkLimits limits(request);
  return StoreWorld(request, focus).Run();
}

std::span<const std::string_view> RequiredStoreMarks() {
  static const std::vector<std::string> kNames = absl::StrSplit(
      std::string(kRareSituations) + " " + absl::StrJoin(MarksOfAllOperations(), " "), ' ');
  static const std::vector<std::string_view> kMarks(kNames.begin(), kNames.end());
  return kMarks;
}

}  // namespace flotilla::simulation::store
