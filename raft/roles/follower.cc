#include "raft/roles/follower.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/check.h"
#include "base/limit.h"
#include "raft/roles/campaign_order.h"

namespace flotilla::raft {

namespace {

// A member with more unapplied committed bytes than this, as after a restart, lets the others
// campaign first: as leader it could not serve for a while. The value is several times the backlog
// of a member that keeps up.
FLOTILLA_LIMIT(uint64_t, kMuchToApply, 16 << 20, 256);

// One or two may be late or lost.
FLOTILLA_LIMIT(int, kHeartbeatsMissed, 4, 3);

}  // namespace

Follower::Follower(MemberState& state, const Member& leader)
    : state_(state), leader_(leader), timeout_ticks_(state.DrawElectionTimeoutTicks()) {}

bool Follower::Tick() {
  TickReads();
  ++elapsed_ticks_;
  if (state_.options.pre_vote && elapsed_ticks_ == Patience()) {
    // Members after the first in the campaign order start their countdown on the next tick.
    return OnPeerLost(leader_.node) || elapsed_ticks_ >= timeout_ticks_;
  }
  if (campaign_in_ticks_.has_value() && --*campaign_in_ticks_ <= 0) return true;
  return elapsed_ticks_ >= timeout_ticks_;
}

void Follower::HeardFrom(const Member& leader) {
  // Two leaders in one term would be the end of safety: stop before anything is written.
  if (!leader_.replica.is_none()) FLOTILLA_CHECK_EQ(leader_, leader);
  leader_ = leader;
  elapsed_ticks_ = 0;
  campaign_in_ticks_.reset();
}

void Follower::OnVoteGranted() {
  elapsed_ticks_ = 0;
  campaign_in_ticks_.reset();
}

void Follower::OnPreVoteGranted() {
  if (campaign_in_ticks_.has_value()) ++*campaign_in_ticks_;
}

bool Follower::OnPeerLost(NodeId node) {
  if (leader_.replica.is_none() || leader_.node != node) return false;
  leader_ = Member();
  state_.FailReads(reads_.TakeAll());
  const std::optional<int> rank =
      CampaignRank(state_.group, state_.configuration(), state_.self, node);
  if (!rank.has_value() || state_.lacks_state) return false;
  const bool yields = state_.UnappliedBytes() > kMuchToApply;
  const size_t members = state_.configuration().AllMembers().size();
  campaign_in_ticks_ = *rank + (yields ? static_cast<int>(members) : 0);
  return *campaign_in_ticks_ == 0;
}

void Follower::OnAppendRequest(const Member& leader, AppendRequest request) {
  // Evidence for the leader's reads; needs no disk, so it does not wait for the entries.
  // A new leader must also learn that a member lacks state before it counts its acknowledgement.
  if (request.read_counter > echoed_ || state_.lacks_state) {
    echoed_ = std::max(echoed_, request.read_counter);
    Acknowledge(leader, request.read_counter);
  }
  const RaftLog& log = state_.log();
  // Committed entries match the leader's, unless a majority lost them and elected a leader without
  // them.
  if (request.prev_index <= log.commit() && ContradictsCommitted(request)) {
    state_.outputs.data_loss = "the leader has other entries than those committed here";
    state_.outputs.is_contradicted = true;
    return;
  }
  if (request.prev_index < log.commit()) {
    // The message is old, or the leader has yet to learn our position, so report it.
    state_.SendWhenDurable(leader, log.commit(),
                           AppendResponse{log.commit(), request.read_counter, std::nullopt});
    return;
  }
  if (log.Contains({request.prev_index, request.prev_term})) {
    AcceptEntries(leader, std::move(request));
  } else {
    Reject(leader, request);
  }
}

bool Follower::ContradictsCommitted(const AppendRequest& request) const {
  const RaftLog& log = state_.log();
  const auto differs = [&log](LogIndex index, Term term) {
    if (index > log.commit()) return false;
    // Terms never fall within a log, which tells something even of a compacted entry.
    return index < log.base().index ? term > log.base().term : !log.Contains({index, term});
  };
  return differs(request.prev_index, request.prev_term) ||
         std::ranges::any_of(request.entries,
                             [&](const Entry& entry) { return differs(entry.index, entry.term); });
}

void Follower::AcceptEntries(const Member& leader, AppendRequest request) {
  // While the state machine is behind by more than its budget, new entries are left to a later
  // heartbeat. Only committed ones count: those can always drain without taking in more.
  // Those of a member without state drain only with a copy, for which the leader may have to
  // commit.
  const bool awaits_commit = state_.lacks_state && request.commit < state_.log().base().index;
  const bool overloaded = state_.UnappliedBytes() > state_.MaxUnappliedBytes() && !awaits_commit;
  const LogIndex last = request.prev_index + request.entries.size();
  if (overloaded && last > state_.log().last_index()) return;
  state_.AppendFromLeader(std::move(request.entries));
  // Beyond `last` our log may differ from the leader's (Raft thesis figure 3.1, commitIndex).
  state_.CommitTo(std::min(request.commit, last));
  state_.SendWhenDurable(leader, last, AppendResponse{last, request.read_counter, std::nullopt});
}

void Follower::Reject(const Member& leader, const AppendRequest& request) {
  const RaftLog::Position hint = state_.log().LastWithTermAtMost(
      std::min(request.prev_index, state_.log().last_index()), request.prev_term);
  state_.Send(leader, AppendResponse{request.prev_index, request.read_counter,
                                     AppendResponse::Conflict{hint.index, hint.term}});
}

void Follower::OnHeartbeat(const Member& leader, const Heartbeat& heartbeat) {
  // The leader sends no commit beyond what this replica acknowledged as durable. If the log is
  // shorter, it has lost acknowledged entries (etcd#10254, "tocommit out of range"): a disk lied.
  if (heartbeat.commit > state_.log().last_index()) {
    state_.outputs.data_loss = "the log lacks entries that this replica has acknowledged";
    return;
  }
  state_.CommitTo(heartbeat.commit);
  echoed_ = std::max(echoed_, heartbeat.read_counter);
  Acknowledge(leader, heartbeat.read_counter);
}

void Follower::Acknowledge(const Member& leader, ReadCounter counter) {
  const LogIndex applied =
      state_.lacks_state ? HeartbeatResponse::kNoState : state_.log().applied();
  state_.Send(leader, HeartbeatResponse{counter, applied});
}

void Follower::OnSnapshotInstalled(LogIndex index) {
  if (leader_.replica.is_none()) return;
  state_.SendWhenDurable(leader_, index, AppendResponse{index, 0, std::nullopt});
}

absl::StatusOr<ReadId> Follower::ReadIndex() {
  if (leader_.replica.is_none()) return absl::UnavailableError("no leader is known");
  if (reads_.size() >= state_.options.max_waiting_reads) {
    return absl::ResourceExhaustedError("too many reads wait for the leader");
  }
  const ReadId read = state_.NextReadId();
  reads_.Add(read);
  return read;
}

void Follower::Flush() {
  if (!reads_.HasUnasked()) return;
  FLOTILLA_CHECK(!leader_.replica.is_none());
  const uint64_t context = state_.NextReadContext();
  reads_.Ask(context);
  state_.Send(leader_, ReadIndexRequest{context});
}

void Follower::OnReadIndexResponse(const ReadIndexResponse& response) {
  for (ReadId read : reads_.Answer(response.context)) state_.FinishRead(read, response.index);
}

void Follower::TickReads() {
  reads_.Tick();
  state_.FailReads(reads_.TakeExpired(state_.options.election_timeout_ticks));
  if (leader_.replica.is_none()) return;
  for (uint64_t context : reads_.DueAgain(state_.options.heartbeat_ticks)) {
    state_.Send(leader_, ReadIndexRequest{context});
  }
}

void Follower::Leave() { state_.FailReads(reads_.TakeAll()); }

int Follower::Patience() const {
  const RaftOptions& options = state_.options;
  // Without PreVote a false alarm would depose the leader.
  if (!options.pre_vote) return options.election_timeout_ticks + 1;
  return std::min(
      options.election_timeout_ticks,
      std::max(options.election_timeout_ticks / 2, kHeartbeatsMissed * options.heartbeat_ticks));
}

bool Follower::HearsLeader() const {
  if (leader_.replica.is_none()) return false;
  // Members' ticks are not synchronised: the candidate may be one tick ahead.
  return elapsed_ticks_ + 1 < Patience();
}

}  // namespace flotilla::raft
