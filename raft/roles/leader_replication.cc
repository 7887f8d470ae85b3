// How a leader keeps its peers' logs up to date, and what it learns from their answers.
#include <algorithm>

#include "raft/configuration.h"
#include "raft/roles/leader.h"

namespace flotilla::raft {

void Leader::Flush() {
  if (reads_.WantsRound()) reads_.BeginRound();
  // A lone voter needs nobody else's word, and a smaller configuration fewer than before.
  ConfirmReads();
  dirty_ = false;
  ChooseSpares();
  for (Peer& peer : peers_) SenderTo(peer).SendAll();
  state_.fetch.Drop();
}

// The nodes that follow this one in the order of ids, so that all groups of a node prefer the same
// peers and each node is preferred equally often.
bool Leader::IsPreferred(const Peer& peer) const {
  const std::vector<Member>& voters = state_.configuration().voters;
  const Member& member = peer.progress.member();
  const auto distance = [this](const Member& to) {
    return to.node.value() - state_.self.node.value();
  };
  const auto is_nearer = [&](const Member& other) {
    return other != state_.self && distance(other) < distance(member);
  };
  return HasMember(voters, member) &&
         static_cast<size_t>(std::ranges::count_if(voters, is_nearer)) < voters.size() / 2;
}

bool Leader::AllPreferred(absl::FunctionRef<bool(const Progress&)> holds) const {
  return std::ranges::all_of(
      peers_, [&](const Peer& peer) { return holds(peer.progress) || !IsPreferred(peer); });
}

void Leader::ChooseSpares() {
  const Configuration& configuration = state_.configuration();
  const auto keeps_up = [](const Progress& progress) {
    return progress.state() == Progress::State::kReplicate && progress.answers();
  };
  const bool is_settled = !transfer_.has_value() && !configuration.IsJoint() &&
                          state_.configurations().active_index() <= state_.log().commit();
  const bool has_spares = preferred_sufficed_ && is_settled && AllPreferred(keeps_up);
  for (Peer& peer : peers_) {
    Progress& progress = peer.progress;
    progress.is_spare = has_spares && keeps_up(progress) && !IsPreferred(peer) &&
                        HasMember(configuration.voters, progress.member());
  }
}

PeerSender Leader::SenderTo(Peer& peer) {
  return {state_, peer.progress, reads_.counter(), peer.removed_at.has_value()};
}

void Leader::AnnounceCommit() {
  for (Peer& peer : peers_) AnnounceCommit(peer.progress);
}

void Leader::AnnounceCommit(Progress& progress) {
  if (progress.is_spare) progress.awaited_commit = state_.log().commit();
  const LogIndex commit = std::min(state_.log().commit(), progress.match());
  if (commit <= progress.sent_commit) return;
  progress.heartbeat_due = true;
  dirty_ = true;
}

void Leader::OnAccepted(Peer& peer, LogIndex index) {
  Progress& progress = peer.progress;
  // A leader has all that is committed, and nobody accepts more from it than it has.
  if (index > state_.log().last_index()) {
    state_.outputs.data_loss = "a follower has more committed entries than this leader has";
    state_.outputs.is_contradicted = true;
    return;
  }
  if (!progress.OnAccepted(index)) return;
  dirty_ = true;
  if (progress.sent_commit < progress.awaited_commit) progress.heartbeat_due = true;
  switch (progress.state()) {
    case Progress::State::kProbe:
      progress.BecomeReplicate();
      break;
    case Progress::State::kReplicate:
      break;
    case Progress::State::kSnapshot:
      // The log reaches back to the peer again: no need to wait for the transfer's end.
      if (progress.match().next() >= state_.log().first_index()) progress.BecomeReplicate();
      break;
  }
  ContinueTransfer();
}

void Leader::OnRejected(Progress& progress, const AppendResponse& response) {
  // The follower's log agrees at most up to the hint; where ours has a higher term there, it can
  // agree only further back. So a whole term is skipped per round trip, not an entry (thesis 3.5).
  const LogIndex hint =
      state_.log().LastWithTermAtMost(response.rejected->last_index, response.rejected->term).index;
  if (progress.OnRejected(response.index, hint)) dirty_ = true;
}

}  // namespace flotilla::raft
