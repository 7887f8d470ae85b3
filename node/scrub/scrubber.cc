#include "node/scrub/scrubber.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/status_macros.h"
#include "raft/quorum.h"

namespace flotilla::node {

namespace {

// The members have this long to digest a page.
constexpr Duration kDigestTimeout = std::chrono::seconds(5);
// The leader repeats an alarm this often, because a member forgets it when it restarts.
constexpr Duration kBetweenReminders = std::chrono::seconds(1);
// A replica may differ everywhere. The log names only so many ranges of a pass.
constexpr uint64_t kLoggedPagesMax = 16;

std::string ListOf(const std::vector<NodeId>& nodes) {
  std::string list;
  for (const NodeId node : nodes) list += (list.empty() ? "" : ",") + ToString(node);
  return list;
}

// A replica that cannot read its page says nothing about the others' rows.
bool IsContested(const kv::PageDigest& own, const PageDigests& all) {
  return !own.is_readable() || std::ranges::any_of(all, [&own](const auto& other) {
    return other.second.is_readable() && other.second != own;
  });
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
  DigestNext();
}

void Scrubber::DigestNext() {
  if (is_digesting_ || waiting_ == nullptr) return;
  is_digesting_ = true;
  const LogIndex index = waiting_->index;
  port_.applier.Digest(std::move(waiting_), [this, index](const auto& digest) {
    is_digesting_ = false;
    OnDigested(index, digest);
    DigestNext();
  });
}

// A replica with damaged rows says so and serves on, because only the leader can tell whether the
// shard can spare it.
void Scrubber::OnDigested(LogIndex index, const absl::StatusOr<kv::PageDigest>& digest) {
  if (digest.ok()) {
    resume_from_ = digest->next;
  } else {
    port_.env.logger.Warning(
        "scrub_read_failed",
        {{"shard", shard_}, {"error", std::string(StdView(digest.status().message()))}});
    if (!absl::IsDataLoss(digest.status())) return;
  }
  const DigestReport report{
      .group = shard_, .from = self_, .index = index, .digest = digest.value_or(kv::PageDigest())};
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
  if (verdict.kind == ScrubVerdict::Kind::kAgreed) {
    resume_from_.clear();
    return EndAlarm();
  }
  const bool is_undecidable = verdict.kind == ScrubVerdict::Kind::kUndecidable;
  alarm_ = std::max(alarm_, is_undecidable ? Alarm::kUndecidable : Alarm::kDivergent);
  // A new leader may have missed what this member has heard from the last one.
  if (verdict.kind == ScrubVerdict::Kind::kOutvoted && alarm_ == Alarm::kDivergent) port_.discard();
}

void Scrubber::EndAlarm() {
  alarm_ = Alarm::kNone;
  schedule_.OnResolved();
}

// --- The leader.

void Scrubber::Tick() {
  if (!IsLeader() || !schedule_.is_on()) return leader_.reset();
  EnsureLeaderState();
  if (is_divergent() && Now() >= leader_->remind_at) Announce();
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
  leader_ = LeaderState{.term = port_.core.term(), .doubts_own_rows = is_divergent()};
  if (is_divergent()) {
    BeginPass();
  } else if (!resume_from_.empty()) {
    leader_->pass.emplace(resume_from_);
  }
}

void Scrubber::OnSnapshotBegun() {
  if (alarm_ != Alarm::kDivergent || !IsLeader()) return;
  EnsureLeaderState();
  // EnsureLeaderState has cleared the alarm if this is the only replica.
  if (!is_divergent() || !leader_->doubts_own_rows) return;
  alarm_ = Alarm::kUndecidable;
  Announce();
}

void Scrubber::BeginPass() {
  schedule_.OnBegun();
  const raft::Configuration& configuration = port_.core.configuration();
  // A single replica has nobody to differ from.
  if (configuration.AllMembers().size() == 1) {
    alarm_ = Alarm::kNone;
    return;
  }
  leader_->pass.emplace(configuration);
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
                  leader_->pending_page = PendingPage{.index = LogIndex(reply.result.version),
                                                      .deadline = Now() + kDigestTimeout};
                });
}

void Scrubber::OnReport(const DigestReport& report) {
  if (!leader_.has_value() || !port_.core.configuration().IsMember(report.from.replica)) return;
  DigestReport& newest = leader_->reports[report.from];
  if (report.index <= newest.index) return;
  newest = report;
  leader_->silent.erase(report.from);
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
  const bool are_all = std::ranges::includes(leader_->silent, missing);
  if (!(are_enough && are_all) && Now() < leader_->pending_page->deadline) return;
  leader_->silent = std::move(missing);
  leader_->pending_page.reset();
  // The leader then asks for the same page again.
  if (!are_enough) return;
  port_.metrics.scrub_pages.Add();
  const std::optional<Divergence> divergence = leader_->pass->Judge(configuration, digests);
  if (!divergence.has_value()) return;
  const bool is_outside_a_majority = std::ranges::count(divergence->nodes, self_.node) > 0;
  leader_->doubts_own_rows |= is_outside_a_majority && IsContested(digests[self_], digests);
  RaiseAlarm(*divergence);
}

void Scrubber::RaiseAlarm(const Divergence& divergence) {
  port_.metrics.divergences.Add();
  if (!is_divergent()) {
    alarm_ = Alarm::kDivergent;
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
  if (is_divergent() && pass.AllAgree(configuration)) {
    EndAlarm();
    port_.env.logger.Info("divergence_resolved", {{"shard", shard_}});
  }
  if (is_divergent()) schedule_.Repeat();
  if (pass.VouchesFor(self_.replica)) leader_->doubts_own_rows = false;
  std::set<raft::Member> outvoted = pass.Outvoted(configuration);
  if (alarm_ == Alarm::kUndecidable && !outvoted.empty()) {
    port_.env.logger.Error("divergence_undecidable", {{"shard", shard_}});
    outvoted.clear();
  }
  Announce(outvoted);
  if (outvoted.contains(self_)) port_.discard();
}

// A lost verdict costs time only: the alarm stands, so another pass follows.
void Scrubber::Announce(const std::set<raft::Member>& outvoted) {
  using Kind = ScrubVerdict::Kind;
  leader_->remind_at = Now() + kBetweenReminders;
  Kind of_shard = is_divergent() ? Kind::kDivergent : Kind::kAgreed;
  if (alarm_ == Alarm::kUndecidable) of_shard = Kind::kUndecidable;
  for (const raft::Member& member : port_.core.configuration().AllMembers()) {
    if (member == self_) continue;
    port_.send(member.node,
               ScrubVerdict{.group = shard_,
                            .to = member,
                            .term = leader_->term,
                            .kind = outvoted.contains(member) ? Kind::kOutvoted : of_shard});
  }
}

}  // namespace flotilla::node
