#include "node/replica/members/history_check.h"

#include <algorithm>
#include <variant>

#include "base/limit.h"

namespace flotilla::node {

namespace {

// A member that goes on campaigning or leading renews its contradiction.
FLOTILLA_LIMIT(Duration, kContradictionLasts, 5s, 2s);
FLOTILLA_LIMIT(Duration, kLeaderlessToGiveWay, 3s, 2s);
// Reports are frequent, and nothing is deleted on their word.
FLOTILLA_LIMIT(size_t, kTermsInReport, 16, 4);

}  // namespace

void HistoryCheck::Tick() {
  if (!shared_.core.leader().node.is_none()) had_leader_at_ = shared_.Now();
}

void HistoryCheck::OnAppend(std::span<const raft::Entry> entries) {
  if (IsEnabled() && shared_.copy_history.log.Append(entries)) shared_.SaveCopyHistory();
}

void HistoryCheck::Send(const raft::Message& message) {
  const bool is_ahead = IsAhead(message.to);
  const bool asks_for_vote = std::holds_alternative<raft::VoteRequest>(message.body);
  const LogHistory& history = shared_.copy_history.log;
  const auto* const append = std::get_if<raft::AppendRequest>(&message.body);
  // The reports before this entry could not tell this leader from another one of its term.
  const bool has_checksum =
      append != nullptr && std::ranges::any_of(append->entries, [&](const raft::Entry& entry) {
        return history.HasChecksumOf(entry.index);
      });
  if (is_ahead || has_checksum || ((message.is_probe || asks_for_vote) && !history.empty())) {
    HistoryReport report = ReportTo(message.to);
    if (CoreLeads() && !asks_for_vote) report.leader_last_index = shared_.core.last_index();
    report.is_receiver_ahead = is_ahead;
    report.precedes_append = append != nullptr;
    context_.outbox.Add(message.to.node, report);
  }
  context_.outbox.Add(message);
}

void HistoryCheck::Introduce(NodeId peer) {
  if (shared_.copy_history.log.empty()) return;
  HistoryReport report = ReportTo({peer, ReplicaId()});
  // Questions take the channel of appends.
  report.precedes_append = true;
  context_.outbox.Add(peer, report);
}

HistoryReport HistoryCheck::ReportTo(const raft::Member& member) const {
  return {.group = shared_.shard,
          .from = shared_.self,
          .to = member,
          .term = shared_.core.term(),
          .log = {shared_.copy_history.log.Newest(kTermsInReport), shared_.commit_in_history},
          .leader_last_index = {}};
}

void HistoryCheck::OnReport(const HistoryReport& report) {
  // The other side may know this node's replica under another id.
  if (!shared_.phase.is_running() || (report.is_receiver_ahead && report.to != shared_.self))
    return;
  was_ahead_of_leader_ |= report.is_receiver_ahead;
  const Agreement agreement = Judge(report);
  if (agreement == Agreement::kSame) contradictions_.erase({report.from.node, report.from.replica});
  if (agreement == Agreement::kDifferent) Note(report.from).history = report.log.history;
}

Agreement HistoryCheck::Judge(const HistoryReport& report) const {
  if (report.is_receiver_ahead || shared_.copy_history.log.ShowsRivalLeaders(report.log.history)) {
    return Agreement::kDifferent;
  }
  // A leader must have all that was committed up to its term, so its whole log counts.
  const bool must_have_all = report.term >= shared_.core.term();
  const LogIndex theirs =
      std::max(report.log.commit, must_have_all ? report.leader_last_index : LogIndex());
  return shared_.Committed().Compare({report.log.history, theirs});
}

HistoryCheck::Contradiction& HistoryCheck::Note(const raft::Member& member) {
  if (!IsContradictedBy(member)) {
    context_.env.logger.Error(
        "replica_contradicted",
        {{"shard", shared_.shard},
         {"peer", member.node},
         {"why",
          "the two replicas have committed different entries, so acknowledged writes may be "
          "missing; start all nodes of the shard, and see docs/kept-replicas.md"}});
  }
  Contradiction& contradiction = contradictions_[{member.node, member.replica}];
  contradiction.until = shared_.Now() + kContradictionLasts;
  return contradiction;
}

bool HistoryCheck::Admits(const raft::Message& message) {
  // The core would stop this leader, although it is the follower that the majority disagrees with.
  const auto* const response = std::get_if<raft::AppendResponse>(&message.body);
  if (response != nullptr && response->index > shared_.core.last_index() &&
      !response->rejected.has_value() && message.term == shared_.core.term() && CoreLeads() &&
      IsEnabled()) {
    ahead_[message.from.replica] = message.term;
  }
  const bool is_heartbeat = std::holds_alternative<raft::Heartbeat>(message.body);
  if (is_heartbeat || std::holds_alternative<raft::AppendRequest>(message.body)) {
    const raft::Member leader = shared_.core.leader();
    const bool is_rival = message.term == shared_.core.term() && !leader.replica.is_none() &&
                          leader != message.from && IsEnabled();
    if (!is_rival && !IsContradictedBy(message.from)) return true;
    const Contradiction& contradiction = Note(message.from);
    if (is_heartbeat && GivesWayTo(contradiction.history)) {
      context_.Send(message.from.node,
                    RepairRequest{.group = shared_.shard, .failed = shared_.self});
    }
  }
  return !IsAhead(message.from) && !IsContradictedBy(message.from);
}

bool HistoryCheck::Admits(const SnapshotOffer& offer, LogIndex index) {
  if (shared_.Committed().Compare({offer.history, index}) == Agreement::kDifferent) {
    Note(offer.from).history = offer.history;
  }
  return !IsContradictedBy(offer.from);
}

bool HistoryCheck::HasBeenLeaderless() const {
  return shared_.Now() >= had_leader_at_ + kLeaderlessToGiveWay;
}

bool HistoryCheck::GivesWayTo(const LogHistory& other) const {
  return HasBeenLeaderless() ||
         !shared_.copy_history.log.Newest(kTermsInReport).Precedes(other.Newest(kTermsInReport));
}

bool HistoryCheck::IsContradictedBy(const raft::Member& member) const {
  const auto found = contradictions_.find({member.node, member.replica});
  return found != contradictions_.end() && shared_.Now() < found->second.until;
}

bool HistoryCheck::IsAhead(const raft::Member& follower) const {
  const auto found = ahead_.find(follower.replica);
  return found != ahead_.end() && found->second == shared_.core.term() && CoreLeads();
}

NodeId HistoryCheck::contradicted_by() const {
  for (const auto& [member, contradiction] : contradictions_) {
    if (shared_.Now() < contradiction.until) return member.first;
  }
  return NodeId();
}

}  // namespace flotilla::node
