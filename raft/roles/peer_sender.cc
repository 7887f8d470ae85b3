#include "raft/roles/peer_sender.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

namespace flotilla::raft {

void PeerSender::SendAll() {
  std::vector<Message>& messages = state_.outputs.messages;
  const size_t earlier = messages.size();
  const bool sent = SendAppends();
  if (!sent && progress_.wants_empty_append()) SendEmptyAppend();
  if (NeedsHeartbeat()) SendHeartbeat();
  if (progress_.state() == Progress::State::kReplicate) return;
  for (size_t i = earlier; i < messages.size(); ++i) messages[i].is_probe = true;
}

bool PeerSender::SendAppends() {
  bool sent = false;
  while (!progress_.IsPaused() && SendAppend()) sent = true;
  return sent;
}

// Sends one append; false if there is nothing to send, or it cannot be sent now.
bool PeerSender::SendAppend() {
  const RaftLog& log = state_.log();
  const std::optional<Term> prev_term = log.TermAt(progress_.next().prev());
  if (!prev_term.has_value()) {
    RequestSnapshot();
    return false;
  }
  if (progress_.next() <= log.last_index()) return SendEntries(*prev_term);
  if (progress_.state() != Progress::State::kProbe) return false;
  return SendEmptyAppend();
}

bool PeerSender::SendEmptyAppend() {
  const LogIndex prev = progress_.next().prev();
  const std::optional<Term> prev_term = state_.log().TermAt(prev);
  if (!prev_term.has_value()) {
    RequestSnapshot();
    return false;
  }
  const LogIndex commit = state_.log().commit();
  state_.Send(progress_.member(), AppendRequest{prev, *prev_term, commit, read_round_, {}});
  progress_.OnSent(prev, 0);
  progress_.sent_counter = read_round_;
  return true;
}

bool PeerSender::SendEntries(Term prev_term) {
  const RaftLog& log = state_.log();
  const LogIndex first = progress_.next();
  const size_t max_bytes = state_.options.max_message_bytes;
  std::vector<Entry> entries;
  if (log.HasPayloadsFrom(first)) {
    entries = log.Slice(first, log.last_index(), max_bytes);
  } else if (state_.fetch.IsGone(first)) {
    RequestSnapshot();
    return false;
  } else {
    entries = state_.fetch.Slice(first, max_bytes);
  }
  if (entries.empty()) {
    if (!state_.fetch.under_way()) {
      const FetchRequest request{first, log.applied(), max_bytes};
      state_.fetch.Begin(request);
      state_.outputs.fetches.push_back(request);
    }
    return false;
  }
  const LogIndex last = entries.back().index;
  const uint64_t bytes = log.BytesBetween(first.prev(), last);
  state_.Send(progress_.member(), AppendRequest{first.prev(), prev_term, log.commit(), read_round_,
                                                std::move(entries)});
  state_.outputs.messages.back().may_wait = progress_.is_spare;
  progress_.OnSent(last, bytes);
  progress_.sent_commit = std::max(progress_.sent_commit, std::min(log.commit(), last));
  progress_.sent_counter = read_round_;
  return true;
}

void PeerSender::RequestSnapshot() {
  // To a peer that does not answer, a transfer would be wasted.
  if (!progress_.recently_active()) return;
  if (is_leaving_) return;
  const LogIndex at_least = std::max(state_.log().base().index, progress_.match().next());
  progress_.BecomeSnapshot(at_least);
  state_.outputs.snapshots.push_back({progress_.member(), state_.term(), at_least});
}

bool PeerSender::NeedsHeartbeat() const {
  // Also beside an append: the answer to that may have to wait for a slow disk, and the peer would
  // seem to be gone.
  if (progress_.heartbeat_due) return true;
  // A round of reads that no append has carried.
  return progress_.sent_counter < read_round_ &&
         state_.configuration().IsVoter(progress_.member().replica);
}

void PeerSender::SendHeartbeat() {
  const LogIndex commit = std::min(state_.log().commit(), progress_.match());
  state_.Send(progress_.member(), Heartbeat{commit, read_round_});
  const bool may_wait = progress_.is_spare && !progress_.heartbeat_due;
  state_.outputs.messages.back().may_wait = may_wait;
  progress_.heartbeat_due = false;
  // The host may drop one that waits.
  if (!may_wait) progress_.sent_commit = std::max(progress_.sent_commit, commit);
  progress_.sent_counter = read_round_;
}

}  // namespace flotilla::raft
