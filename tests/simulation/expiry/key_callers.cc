#include "tests/simulation/expiry/key_callers.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tests/simulation/cluster/oracle/cluster_oracle.h"
#include "tests/simulation/expiry/row_audit.h"

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;

constexpr size_t kGroupsInUse = 2;
// A group gets no write that could become one more of unknown outcome. This keeps its judge quick.
constexpr size_t kUnknownWritesMax = 3;
// With more states than this, a group is read in full, which rules most of them out.
constexpr size_t kManyStates = 12;

size_t WritesLeft(const JudgedGroup& group) {
  return group.is_given_up ? 0 : kUnknownWritesMax - group.judge.unknown_writes();
}

std::string NameOf(KeyFate fate) {
  if (fate == KeyFate::kDone) return "done";
  return fate == KeyFate::kRefused ? "refused" : "unknown";
}

}  // namespace

KeyCallers::KeyCallers(ClusterRun& run, const PromisedTime& time)
    : run_(run),
      time_(time),
      random_(run.world.Stream("key callers")),
      think_mean_(milliseconds(random_.Between(40, 250))),
      timeout_(milliseconds(100 << random_.Below(7))),
      leads_from_snapshots_(random_.Chance(1, 2)),
      callers_(random_.Between(2, 4)) {}

void KeyCallers::Start() {
  if (time_.HasTrueClocks())
    wall_at_start_ = run_.host->machine(0).clock().WallNow() - run_.world.now();
  for (size_t i = 0; i < callers_.size(); ++i) {
    Caller& caller = callers_[i];
    caller.prefix = absl::StrCat(i, ":");
    while (caller.in_use.size() < kGroupsInUse) caller.in_use.push_back(&AddGroupOfThree(caller));
    BeginRoundSoon(caller);
  }
  if (random_.Chance(1, 3)) AddCrowd(callers_[0]);
  run_.faults.Add("fall behind", milliseconds(leads_from_snapshots_ ? 2500 : 0),
                  [this](Random& random) { FallBehind(random); });
  AuditSoon();
}

void KeyCallers::Finish() {
  finishing_ = true;
  for (NodeIndex node = 0; node < run_.host->size(); ++node) Audit(node, /*every_replica=*/true);
}

bool KeyCallers::HaveFinished() const {
  return std::ranges::all_of(
      callers_, [](const Caller& caller) { return caller.reads_last && caller.unread.empty(); });
}

void KeyCallers::OnDeath(NodeIndex node) {
  ports_.erase(node);
  for (JudgedGroup& group : groups_) {
    if (group.watching_at == node) group.watching_at.reset();
  }
  for (Caller& caller : callers_) {
    std::vector<KeyCall*> lost;
    for (KeyCall& call : caller.round) {
      if (call.node == node && call.answered.order == 0) lost.push_back(&call);
    }
    for (KeyCall* call : lost) {
      call->is_lost = true;
      OnAnswer(caller, *call);
    }
  }
}

// A node that is cut off while the others write often needs a snapshot. Its messages are lost, so
// its last entry is as old as the cut.
void KeyCallers::FallBehind(Random& random) {
  const auto node = static_cast<NodeIndex>(random.Below(run_.host->size()));
  const Duration time = milliseconds(random.Between(1000, 3000));
  if (!run_.faults.Begin(absl::StrCat("cut off ", node)) || has_cut_) return;
  const auto set_cut = [this, node](bool is_cut) {
    has_cut_ = is_cut;
    for (NodeIndex peer = 0; peer < run_.host->size(); ++peer) {
      if (peer == node) continue;
      run_.network.Block(peer, node, is_cut);
      run_.network.Block(node, peer, is_cut);
    }
  };
  set_cut(true);
  run_.After(time, [set_cut] { set_cut(false); });
}

// The new leader's first entry tells how much time it has counted. That is at stake only if no
// entry has followed the snapshot, so the callers hold their writes back.
void KeyCallers::OnLine(NodeIndex node, std::string_view event) {
  if (!leads_from_snapshots_ || !run_.safety_phase) return;
  if (event == "snapshot_send_started") quiet_until_ = run_.world.now() + milliseconds(600);
  if (event != "snapshot_installed") return;
  // The leader refuses until it has heard that the node is up to date.
  for (const int delay_ms : {2, 10, 40, 160})
    run_.After(milliseconds(delay_ms), [this, node] { HandOverTo(node); });
}

void KeyCallers::HandOverTo(NodeIndex node) {
  if (!run_.safety_phase) return;
  for (const sharding::ShardDescriptor& shard : run_.host->Shards()) {
    const std::optional<NodeIndex> leader = run_.host->LeaderOf(shard.shard);
    if (!leader.has_value() || leader == node) continue;
    run_.host->node(*leader)->TransferLeadership(shard.shard, NodeOf(node),
                                                 [this](const absl::Status& status) {
                                                   if (status.ok())
                                                     run_.record.Mark("expiry.led_after_snapshot");
                                                 });
  }
}

JudgedGroup& KeyCallers::AddGroup(Caller& caller, std::vector<std::string> keys) {
  groups_.push_back({.id = groups_.size(), .keys = std::move(keys)});
  caller.all.push_back(&groups_.back());
  return groups_.back();
}

JudgedGroup& KeyCallers::AddGroupOfThree(Caller& caller) {
  if (uses_scripts_ && random_.Chance(1, 2)) {
    const std::string stem = absl::StrCat(caller.prefix, "{", groups_.size());
    const char* const last = random_.Chance(1, 2) ? "b}c" : "c}c";
    JudgedGroup& group = AddGroup(caller, {stem + "a}a", stem + "b}b", stem + last});
    group.spans_slots = true;
    return group;
  }
  const std::string stem = absl::StrCat(caller.prefix, "{", groups_.size(), "}");
  return AddGroup(caller, {stem + "a", stem + "b", stem + "c"});
}

// In one slot, a crowd expires in more than one page. In many, it fills several entries of a round.
void KeyCallers::AddCrowd(Caller& caller) {
  const uint64_t tags = random_.Chance(1, 2) ? 1 : random_.Between(2, 30);
  for (uint64_t left = random_.Between(70, 160); left > 0; --left) {
    const std::string key = absl::StrCat(caller.prefix, "{x", left % tags, "}", left);
    caller.crowd.push_back(&AddGroup(caller, {key}));
  }
  caller.crowd_calls_left = 12;
}

void KeyCallers::BeginRoundSoon(Caller& caller) {
  const bool hurries = finishing_ || caller.hurried_rounds > 0 || holder_ == &caller;
  run_.After(random_.Exponential(hurries ? milliseconds(1) : think_mean_),
             [this, &caller] { BeginRound(caller); });
}

void KeyCallers::BeginRound(Caller& caller) {
  if (holder_ != nullptr && holder_ != &caller) {
    return run_.After(milliseconds(20), [this, &caller] { BeginRound(caller); });
  }
  if (BeginRoundOnAllKeys(caller)) return;
  if (finishing_) return BeginLastRound(caller);
  for (JudgedGroup*& group : caller.in_use) {
    if (group->is_given_up || (!group->IsAtRest() && random_.Chance(1, 1 + 3 * WritesLeft(*group))))
      group = &AddGroupOfThree(caller);
  }
  if (caller.hurried_rounds > 0) return BeginRoundOnGroup(caller);
  if (BeginRoundOnLeases(caller) || BeginRoundOnCrowd(caller)) return;
  const uint64_t choice = random_.Below(50);
  if (choice == 0) {
    Launch(caller, {}, false,
           [&caller](CallDraws&& draws) { return draws.Listing(caller.all, caller.prefix); });
  } else if (choice <= 6 && std::ranges::none_of(caller.in_use, &JudgedGroup::spans_slots)) {
    const auto has_room = [](const JudgedGroup* group) { return WritesLeft(*group) > 0; };
    Launch(caller, {}, std::ranges::all_of(caller.in_use, has_room),
           [&caller](CallDraws&& draws) { return draws.AcrossGroups(caller.in_use); });
  } else {
    if (choice > 6 && choice <= 8 && may_write_) caller.hurried_rounds = 12;
    BeginRoundOnGroup(caller);
  }
}

bool KeyCallers::BeginRoundOnAllKeys(Caller& caller) {
  if (holder_ == nullptr) {
    // Later on, the world may write keys of its own.
    if (!run_.safety_phase || !random_.Chance(1, 60)) return false;
    holder_ = &caller;
    holder_gives_up_ = run_.world.now() + milliseconds(100);
  }
  if (std::ranges::all_of(callers_, [](const Caller& other) { return other.unanswered == 0; })) {
    Launch(caller, {}, true, [this](CallDraws&& draws) {
      Groups all;
      for (JudgedGroup& group : groups_) all.push_back(&group);
      return draws.OnAllKeys(all);
    });
    return true;
  }
  if (run_.world.now() > holder_gives_up_) holder_ = nullptr;
  BeginRoundSoon(caller);
  return true;
}

// The other runs leave shards without any deadline.
bool KeyCallers::BeginRoundOnLeases(Caller& caller) {
  constexpr size_t kLeases = 8;
  if (!leads_from_snapshots_ || &caller != &callers_.back() || run_.world.now() < caller.leases_due)
    return false;
  caller.leases_due = run_.world.now() + milliseconds(1500);
  std::erase_if(caller.leases, [](const JudgedGroup* group) { return !group->IsAtRest(); });
  while (caller.leases.size() < kLeases) {
    const std::string key = absl::StrCat(caller.prefix, "{", groups_.size(), "}0");
    caller.leases.push_back(&AddGroup(caller, {key}));
  }
  Launch(caller, {}, true, [&caller](CallDraws&& draws) { return draws.Renewal(caller.leases); });
  return true;
}

bool KeyCallers::BeginRoundOnCrowd(Caller& caller) {
  if (caller.crowd_calls_left == 0 || !random_.Chance(1, 10)) return false;
  std::erase_if(caller.crowd, [](const JudgedGroup* group) { return WritesLeft(*group) == 0; });
  if (caller.crowd.empty()) return false;
  const bool sets = caller.crowd_calls_left-- % 3 == 0;
  Launch(caller, {}, true, [&caller, sets, this](CallDraws&& draws) {
    if (!sets || !may_write_) return draws.AcrossGroups(caller.crowd);
    run_.record.Mark("expiry.mass_expiry");
    return draws.MassExpiry(caller.crowd);
  });
  return true;
}

void KeyCallers::BeginRoundOnGroup(Caller& caller) {
  const bool hurries = caller.hurried_rounds > 0;
  JudgedGroup& group = *(hurries ? caller.in_use[0] : random_.Pick(caller.in_use));
  if (group.judge.states() > kManyStates || random_.Chance(1, 12))
    return Launch(caller, {}, false, [&group](CallDraws&& draws) { return draws.Survey(group); });
  if (group.IsAtRest() && (std::exchange(group.was_filled, false) || random_.Chance(1, 40))) {
    return Launch(caller, {}, false,
                  [&group](CallDraws&& draws) { return draws.WalkOfHash(group); });
  }
  const size_t members =
      random_.Chance(hurries ? 1 : 2, 3) ? 1 : random_.Between(2, CallDraws::kMembers);
  const size_t first = random_.Chance(2, 3) ? 0 : random_.Below(CallDraws::kMembers);
  for (size_t i = 0; i < members; ++i) {
    const size_t member = (first + i) % CallDraws::kMembers;
    Launch(caller, i == 0 ? Duration() : random_.Exponential(milliseconds(2)),
           i < WritesLeft(group),
           [&group, member](CallDraws&& draws) { return draws.OnGroup(group, member); });
  }
}

void KeyCallers::BeginLastRound(Caller& caller) {
  if (!std::exchange(caller.reads_last, true)) caller.unread = caller.all;
  std::erase_if(caller.unread, [](const JudgedGroup* group) { return group->is_given_up; });
  if (caller.unread.empty()) return;
  Groups singles;
  std::ranges::copy_if(caller.unread, std::back_inserter(singles),
                       [](const JudgedGroup* group) { return group->keys.size() == 1; });
  Launch(caller, {}, false, [singles, &group = *caller.unread.back()](CallDraws&& draws) {
    return singles.empty() ? draws.Survey(group) : draws.Values(singles);
  });
}

void KeyCallers::Launch(Caller& caller, Duration delay, bool may_write, const Draw& draw) {
  ++caller.unanswered;
  run_.After(delay, [this, &caller, may_write, draw] { Send(caller, may_write, draw); });
}

void KeyCallers::Send(Caller& caller, bool may_write, const Draw& draw) {
  const auto node = static_cast<NodeIndex>(random_.Below(run_.host->size()));
  if (run_.host->node(node) == nullptr) {
    return run_.After(milliseconds(20),
                      [this, &caller, may_write, draw] { Send(caller, may_write, draw); });
  }
  const KeyMoment now = Now(time_.AtSending());
  const CommandDraws::Mood mood{
      .may_write = may_write && may_write_ && run_.world.now() >= quiet_until_,
      .hurries = caller.hurried_rounds > 0,
      .uses_scripts = uses_scripts_,
      .unix_ms = now.unix_ms};
  KeyCall& call = caller.round.emplace_back(draw(CallDraws(random_, mood, node)));
  call.sent = now;
  ports_
      .try_emplace(call.node, run_.host->machine(call.node), *run_.host->node(call.node),
                   run_.options.node.limits, timeout_)
      .first->second.Send(call, [this, &caller, &call] { OnAnswer(caller, call); });
}

void KeyCallers::OnAnswer(Caller& caller, KeyCall& call) {
  call.answered = Now(time_.AtAnswer());
  if (--caller.unanswered == 0) EndRound(caller);
}

void KeyCallers::EndRound(Caller& caller) {
  const std::string broken = run_.record.failed() ? "" : JudgeRound(caller);
  std::string story;
  for (const KeyCall& call : caller.round) {
    Remember(call);
    if (run_.record.tracing()) run_.record.Trace(call.Describe());
    if (!broken.empty()) absl::StrAppend(&story, story.empty() ? ": " : " | ", call.Describe());
    for (const KeyCall::Part& part : call.parts) {
      if (part.step.fate == KeyFate::kDone) std::erase(caller.unread, part.group);
    }
  }
  if (!broken.empty()) run_.record.Fail(broken + story);
  caller.round.clear();
  if (caller.hurried_rounds > 0) --caller.hurried_rounds;
  if (holder_ == &caller) holder_ = nullptr;
  BeginRoundSoon(caller);
}

std::string KeyCallers::JudgeRound(Caller& caller) {
  std::map<uint64_t, std::vector<const KeyStep*>> steps;
  for (KeyCall& call : caller.round) {
    if (std::string broken = call.DivideReplies(); !broken.empty()) return broken;
    for (const KeyCall::Part& part : call.parts) steps[part.group->id].push_back(&part.step);
  }
  const KeyCall& first = caller.round.front();
  if (first.form == KeyCall::Form::kFlush && first.Fate() != KeyFate::kRefused) {
    // A flush deletes key by key, so only one that has met no other write has a known effect.
    for (JudgedGroup& group : groups_)
      group.is_given_up = !group.IsAtRest() || first.Fate() == KeyFate::kUnknown;
  }
  for (const auto& [id, of_group] : steps) {
    if (groups_[id].is_given_up) continue;
    const std::string broken = groups_[id].judge.Judge(of_group);
    if (!broken.empty()) return absl::StrCat(broken, " in the group of ", groups_[id].keys[0]);
  }
  return first.form != KeyCall::Form::kSum || first.AddsUp() ? "" : "impossible answer";
}

void KeyCallers::Remember(const KeyCall& call) {
  for (const std::string& reply : call.replies) run_.world.Note(reply.size());
  if (call.form == KeyCall::Form::kFlush && call.Fate() == KeyFate::kDone)
    run_.record.Mark("expiry.flushed");
  if (call.cursor_at.has_value() && call.replies.size() > 1)
    run_.record.Mark(call.form == KeyCall::Form::kFields ? "expiry.hash_paged"
                                                         : "expiry.keys_paged");
  if (call.parts.empty()) return;
  const auto& [group, step] = call.parts[0];
  const bool is_done = step.fate == KeyFate::kDone;
  const size_t count = std::max<size_t>(1, call.commands.size());
  commands_ += count;
  if (is_done) acknowledged_ += count;
  run_.record.Mark((step.writes ? "expiry.write_" : "expiry.read_") + NameOf(step.fate));
  if (!is_done) {
    if (!step.commands.empty() && step.commands.back()[0] == "watch") group->watch_failed = true;
    return;
  }
  const auto fills = [](const KeyWords& words) { return words.size() > 200; };
  if (std::ranges::any_of(step.commands, fills)) group->was_filled = true;
  if (step.writes && step.is_script) run_.record.Mark("expiry.script");
  if (step.writes && group->spans_slots) run_.record.Mark("expiry.across_slots");
  if (step.is_guarded)
    run_.record.Mark(step.is_aborted ? "expiry.watch_broke" : "expiry.watch_held");
  if (step.write_result.failed_operation > 0U) run_.record.Mark("expiry.batch_undone");
  for (const std::optional<kv::Row>& row : step.read_result.rows) {
    if (row.has_value()) group->versions[row->key] = row->version;
  }
}

KeyMoment KeyCallers::Now(ClockBounds clocks) {
  for (const auto& machine : run_.host->machines()) {
    if (machine->clock().WallNow() - run_.world.now() != wall_at_start_) wall_at_start_.reset();
  }
  const WallTime wall = wall_at_start_ ? *wall_at_start_ + run_.world.now() : WallTime();
  return {++moments_, clocks, wall.time_since_epoch() / milliseconds(1)};
}

// All deadlines have passed by the end of a run, so their index is audited along the way.
void KeyCallers::AuditSoon() {
  run_.After(random_.Exponential(milliseconds(500)), [this] {
    Audit(static_cast<NodeIndex>(random_.Below(run_.host->size())), /*every_replica=*/false);
    if (!finishing_) AuditSoon();
  });
}

void KeyCallers::Audit(NodeIndex node, bool every_replica) {
  if (run_.host->node(node) == nullptr) return;
  for (const auto& [folder, engine] : run_.host->engines(node).open()) {
    if (!every_replica && random_.Chance(1, 2)) continue;
    const auto view = engine->OpenView();
    const std::string misfit = view.ok() ? AuditRows(**view, ShardOfState(folder)) : "";
    if (!misfit.empty())
      run_.record.Fail(absl::StrCat("rows: ", folder, " of node ", node, " has ", misfit));
  }
}

}  // namespace flotilla::simulation
