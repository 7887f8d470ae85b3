#include "node/scrub/scrubber.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/cluster_version.h"
#include "kv/typed_results.h"
#include "raft/quorum.h"

namespace flotilla::node {

namespace {

// The members have this long to digest a page.
FLOTILLA_LIMIT(Duration, kDigestTimeout, 5s, 1s);
// The leader repeats an alarm this often, because a member forgets it when it restarts.
FLOTILLA_LIMIT(Duration, kBetweenReminders, 1s, 100ms);
// A replica may differ everywhere. The log names only so many ranges of a pass.
FLOTILLA_LIMIT(uint64_t, kLoggedPagesMax, 16, 1);

std::string ListOf(const std::vector<NodeId>& nodes) {
  std::string list;
  for (const NodeId node : nodes) list += (list.empty() ? "" : ",") + ToString(node);
  return list;
}

}  // namespace

Scrubber::Scrubber(ShardId shard, raft::Member self, Port port)
    : shard_(shard),
      self_(self),
      port_(std::move(port)),
      schedule_(shard, port_.options.scrub_interval, port_.env.clock) {}

// --- Every member.

void Scrubber::OnPage(std::unique_ptr<PinnedPage> page) {
  // The leader that asked is gone. A replica that replays its log meets many such entries.
  if (page->term != port_.core.term()) return;
  if (page->page.from.empty()) schedule_.OnBegun();
  waiting_ = std::move(page);
  ancestors_of_waiting_ = port_.copy_history.ancestors;
  DigestNext();
}

void Scrubber::DigestNext() {
  if (is_digesting_ || waiting_ == nullptr) return;
  is_digesting_ = true;
  const LogIndex index = waiting_->index;
  port_.applier.Digest(std::move(waiting_),
                       [this, index, ancestors = ancestors_of_waiting_](const auto& digest) {
                         is_digesting_ = false;
                         OnDigested(index, ancestors, digest);
                         DigestNext();
                       });
}

// A replica with damaged rows says so and serves on, because only the leader can tell whether the
// shard can spare it.
void Scrubber::OnDigested(LogIndex index, const Ancestors& ancestors,
                          const absl::StatusOr<kv::PageDigest>& digest) {
  if (digest.ok()) {
    resume_from_ = digest->next;
  } else {
    port_.env.logger.Warning(
        "scrub_read_failed",
        {{"shard", shard_}, {"error", std::string(StdView(digest.status().message()))}});
    if (!absl::IsDataLoss(digest.status())) return;
    damaged_at_ = index;
  }
  const DigestReport report{.group = shard_,
                            .from = self_,
                            .index = index,
                            .digest = digest.value_or(kv::PageDigest()),
                            .ancestors = ancestors};
  if (IsLeader()) {
    OnReport(report);
  } else if (const NodeId leader = port_.core.leader().node; !leader.is_none()) {
    port_.send(leader, report);
  }
}

void Scrubber::OnVerdict(NodeId from, const ScrubVerdict& verdict) {
  // The majority behind the verdict of an earlier leader may be gone by now.
  const bool is_current = verdict.term == port_.core.term() && from == port_.core.leader().node;
  if (!is_current || verdict.to != self_) return;
  Obey(verdict);
}

bool Scrubber::KnowsCopyHistory() const {
  return port_.cluster_version >= kv::kVersionWithCopyHistory;
}

void Scrubber::Obey(const ScrubVerdict& verdict) {
  const CopyHistory& copy_history = port_.copy_history;
  // A pass says nothing about a snapshot that came after its first page.
  const bool was_compared = copy_history.copied_at < verdict.pass_began;
  if (verdict.kind == ScrubVerdict::Kind::kAgreed) {
    resume_from_.clear();
    EndAlarm();
    const bool may_be_copy = copy_history.ancestors != CopyHistory::Independent().ancestors;
    if (was_compared && may_be_copy && KnowsCopyHistory()) port_.make_independent();
    return;
  }
  is_divergent_ = true;
  // A leader that names no pass may have counted copies. Damage that this replica has seen for
  // itself needs no witnesses.
  const bool is_damaged = copy_history.copied_at < damaged_at_;
  if (verdict.kind == ScrubVerdict::Kind::kOutvoted && (was_compared || is_damaged)) {
    port_.discard(is_damaged);
  }
}

void Scrubber::EndAlarm() {
  is_divergent_ = false;
  schedule_.OnResolved();
}

// Earlier releases could bring deleted rows back (docs/upgrades.md). So a pass follows each start
// at their cluster versions, and one more the upgrade, after which none of them can be running.
void Scrubber::ScheduleAfterUpgrade() {
  constexpr uint32_t kFirstSafeVersion = 4;
  FLOTILLA_LIMIT(Duration, kAfterStart, 1min, 1s);
  const uint32_t version = port_.cluster_version;
  const uint32_t before = std::exchange(seen_version_, version);
  if (before == version) return;
  if (before == 0 && version < kFirstSafeVersion) schedule_.Request(kAfterStart);
  if (before != 0 && before < kFirstSafeVersion) schedule_.Request();
}

// --- The leader.

ScrubProgress Scrubber::Request(LogIndex after) {
  EnsureLeaderState();
  if (port_.core.configuration().AllMembers().size() == 1) {
    return {.after = after, .finished = true, .all_equal = true};
  }
  if (leader_->last_result_began > after) {
    ScrubProgress result = leader_->last_result;
    result.after = after;
    return result;
  }
  // A pass that is under way may have begun too early. The caller then asks again after its end.
  if (!leader_->pass.has_value()) BeginPass();
  return {.after = after,
          .pages = leader_->pass->pages(),
          .divergent = leader_->pass->divergent_pages() > 0};
}

void Scrubber::Tick() {
  ScheduleAfterUpgrade();
  if (!IsLeader() || !IsActive()) return leader_.reset();
  EnsureLeaderState();
  if (is_divergent_ && Now() >= leader_->remind_at) Announce();
  if (leader_->pending_page.has_value()) JudgeWhenAnswered();
  if (!leader_->pass.has_value()) {
    if (schedule_.IsDue()) BeginPass();
  } else if (leader_->pass->has_ended()) {
    EndPass();
  } else if (!leader_->pending_page.has_value()) {
    ProposePageWhenDue();
  }
}

void Scrubber::EnsureLeaderState() {
  FLOTILLA_CHECK(IsLeader());
  if (HasLeaderStateFor(port_.core.term())) return;
  leader_ = LeaderState{.term = port_.core.term()};
  if (is_divergent_) {
    BeginPass();
  } else if (!resume_from_.empty()) {
    leader_->pass.emplace(resume_from_);
  }
}

void Scrubber::BeginPass() {
  schedule_.OnBegun();
  const raft::Configuration& configuration = port_.core.configuration();
  // A single replica has nobody to differ from.
  if (configuration.AllMembers().size() == 1) {
    is_divergent_ = false;
    return;
  }
  leader_->pass.emplace(configuration, port_.cluster_version >= kv::kVersionWithRepairInPlace);
  leader_->is_pass_whole = true;
  leader_->pass_began = LogIndex();
  leader_->reports.clear();
  leader_->silent.clear();
}

void Scrubber::ProposePageWhenDue() {
  if (is_proposing_ || !port_.may_propose()) return;
  const uint32_t bytes = port_.options.scrub_page_bytes;
  if (!leader_->propose_at.has_value()) leader_->propose_at = port_.reserve(bytes);
  if (Now() < *leader_->propose_at) return;
  leader_->propose_at.reset();
  is_proposing_ = true;
  port_.propose({.from = leader_->pass->from(), .bytes = bytes},
                [this, term = leader_->term](const WriteReply& reply) {
                  is_proposing_ = false;
                  if (!reply.error.ok() || !HasLeaderStateFor(term)) return;
                  leader_->pending_page =
                      PendingPage{.index = kv::DigestPageResult::From(reply.result).index,
                                  .deadline = Now() + kDigestTimeout};
                });
}

void Scrubber::OnReport(const DigestReport& report) {
  if (!leader_.has_value() || !port_.core.configuration().IsMember(report.from.replica)) return;
  DigestReport& newest = leader_->reports[report.from];
  if (report.index <= newest.index) return;
  newest = report;
  leader_->silent.erase(report.from);
  // Waiting for the next tick would limit a pass to one page per tick, whatever its rate.
  if (!IsLeader() || !HasLeaderStateFor(port_.core.term()) || !leader_->pending_page) return;
  JudgeWhenAnswered();
  if (!leader_->pending_page.has_value() && !leader_->pass->has_ended()) ProposePageWhenDue();
}

void Scrubber::JudgeWhenAnswered() {
  FLOTILLA_CHECK(leader_->pass.has_value());
  const raft::Configuration& configuration = port_.core.configuration();
  PageDigests digests;
  std::set<ReplicaId> answered;
  std::set<raft::Member> missing;
  for (const raft::Member& member : configuration.AllMembers()) {
    const auto report = leader_->reports.find(member);
    if (report != leader_->reports.end() && report->second.index == leader_->pending_page->index) {
      digests[member] = report->second.digest;
      answered.insert(member.replica);
    } else {
      missing.insert(member);
    }
  }
  // Replacements are copies of the leader, so its own rows must be among those compared.
  const bool are_enough =
      digests.contains(self_) &&
      raft::IsQuorum(configuration, [&](ReplicaId id) { return answered.contains(id); });
  // Waiting for a learner's snapshot would delay the alarm until its move has ended, and has
  // perhaps removed the only sound replica.
  for (const raft::PeerProgress& peer : port_.core.Status().peers) {
    if (!is_divergent_ && !peer.is_voter && peer.snapshot_pending)
      leader_->silent.insert(peer.member);
  }
  const bool are_all = std::ranges::includes(leader_->silent, missing);
  if (!(are_enough && are_all) && Now() < leader_->pending_page->deadline) return;
  leader_->silent = std::move(missing);
  const LogIndex index = leader_->pending_page->index;
  leader_->pending_page.reset();
  // The leader then asks for the same page again.
  if (!are_enough) return;
  port_.metrics.scrub_pages.Add();
  if (leader_->pass_began.is_none()) leader_->pass_began = index;
  for (const auto& [member, digest] : digests) {
    leader_->pass->NoteAncestors(member.replica, leader_->reports[member].ancestors);
  }
  const std::optional<Divergence> divergence = leader_->pass->Judge(configuration, digests);
  if (divergence.has_value()) RaiseAlarm(*divergence);
}

void Scrubber::RaiseAlarm(const Divergence& divergence) {
  port_.metrics.divergences.Add();
  if (!is_divergent_) {
    is_divergent_ = true;
    Announce();
  }
  if (leader_->pass->divergent_pages() > kLoggedPagesMax) return;
  port_.env.logger.Error(
      "replica_diverged",
      {{"shard", shard_},
       {"nodes", ListOf(divergence.nodes)},
       {"majority", divergence.has_majority},
       {"from", kv::DescribeRowKey(divergence.from)},
       {"to", divergence.to.empty() ? std::string("end") : kv::DescribeRowKey(divergence.to)}});
}

void Scrubber::EndPass() {
  FLOTILLA_CHECK(!leader_->pending_page.has_value());
  const ScrubPass pass = *std::exchange(leader_->pass, std::nullopt);
  const raft::Configuration& configuration = port_.core.configuration();
  resume_from_.clear();
  port_.metrics.scrub_passes.Add();
  port_.env.logger.Info(
      "scrub_finished",
      {{"shard", shard_}, {"pages", pass.pages()}, {"divergent_pages", pass.divergent_pages()}});
  if (is_divergent_ && pass.AllAgree(configuration)) {
    EndAlarm();
    port_.env.logger.Info("divergence_resolved", {{"shard", shard_}});
  }
  if (is_divergent_) schedule_.Repeat();
  if (leader_->is_pass_whole) {
    leader_->last_result_began = leader_->pass_began;
    leader_->last_result = {.finished = true,
                            .pages = pass.pages(),
                            .divergent = is_divergent_ || pass.divergent_pages() > 0,
                            .all_equal = pass.IsUnanimous()};
  }
  const std::set<raft::Member> dissenters = pass.Dissenters(configuration);
  const std::set<raft::Member> outvoted = pass.Outvoted(configuration);
  if (outvoted != dissenters) {
    std::vector<NodeId> kept;
    for (const raft::Member& member : dissenters) {
      if (!outvoted.contains(member)) kept.push_back(member.node);
    }
    port_.env.logger.Error("divergence_undecidable", {{"shard", shard_}, {"nodes", ListOf(kept)}});
  }
  const std::optional<raft::Member> to_repair = NextToRepair(pass);
  const auto verdict_on = [&](const raft::Member& member) {
    ScrubVerdict verdict = StandingVerdict(member);
    const bool is_outvoted = outvoted.contains(member);
    // Without the index of a pass, the verdict stops only a replica that knows of its damage.
    if (is_outvoted || member == to_repair) verdict.kind = ScrubVerdict::Kind::kOutvoted;
    const bool is_cleared = !is_divergent_ && pass.IsUnanimous() && pass.VouchesFor(member.replica);
    if (KnowsCopyHistory() && (is_outvoted || is_cleared)) verdict.pass_began = leader_->pass_began;
    return verdict;
  };
  // A lost verdict costs time only: the next pass brings another.
  for (const raft::Member& member : configuration.AllMembers()) {
    if (member != self_) port_.send(member.node, verdict_on(member));
  }
  Obey(verdict_on(self_));
}

// The other damaged replicas keep serving meanwhile. The leader is first, since it makes the
// copies.
std::optional<raft::Member> Scrubber::NextToRepair(const ScrubPass& pass) const {
  const std::set<raft::Member> repairable = pass.Repairable(port_.core.configuration());
  const auto is_in_repair = [](const auto& peer) { return peer.is_voter && peer.lacks_state; };
  if (repairable.empty() || std::ranges::any_of(port_.core.Status().peers, is_in_repair))
    return std::nullopt;
  return repairable.contains(self_) ? self_ : *repairable.begin();
}

ScrubVerdict Scrubber::StandingVerdict(const raft::Member& to) const {
  using Kind = ScrubVerdict::Kind;
  // A member of release 0.2.0 would count copies when it comes to lead.
  const Kind alarm = KnowsCopyHistory() ? Kind::kDivergent : Kind::kUndecidable;
  return {.group = shard_,
          .to = to,
          .term = leader_->term,
          .kind = is_divergent_ ? alarm : Kind::kAgreed};
}

void Scrubber::Announce() {
  leader_->remind_at = Now() + kBetweenReminders;
  for (const raft::Member& member : port_.core.configuration().AllMembers()) {
    if (member != self_) port_.send(member.node, StandingVerdict(member));
  }
}

}  // namespace flotilla::node
