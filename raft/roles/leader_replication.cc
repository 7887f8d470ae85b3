// How a leader keeps its peers' logs up to date, and what it learns from their answers.
#include <algorithm>

#include "raft/roles/leader.h"

namespace flotilla::raft {

void Leader::Flush() {
  if (reads_.WantsRound()) reads_.BeginRound();
  // A lone voter needs nobody else's word, and a smaller configuration fewer than before.
  ConfirmReads();
  dirty_ = false;
  for (Peer& peer : peers_) SenderTo(peer).SendAll();
  state_.fetch.Drop();
}

PeerSender Leader::SenderTo(Peer& peer) {
  return {state_, peer.progress, reads_.counter(), peer.removed_at.has_value()};
}

void Leader::AnnounceCommit() {
  for (Peer& peer : peers_) AnnounceCommit(peer.progress);
}

void Leader::AnnounceCommit(Progress& progress) {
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
    return;
  }
  if (!progress.OnAccepted(index)) return;
  dirty_ = true;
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
