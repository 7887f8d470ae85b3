// One replica's part in comparing the rows of its shard's replicas (decision 30). The replica owns
// it and calls it on the node's executor.
//
//   leader --kv::DigestPage--> log --> each member digests the page as of that entry
//   leader <--DigestReport---- members; it judges, and proposes the next page
//   leader --ScrubVerdict----> members, after the last page; an outvoted one stops for good
//
// Only a replica's copy history is durable. Followers keep the place and the alarm in memory, in
// case they come to lead.
#ifndef FLOTILLA_NODE_SCRUB_SCRUBBER_H_
#define FLOTILLA_NODE_SCRUB_SCRUBBER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "node/api/environment.h"
#include "node/api/node_metrics.h"
#include "node/api/options.h"
#include "node/api/request.h"
#include "node/api/status.h"
#include "node/peer/copy_history.h"
#include "node/peer/envelope.h"
#include "node/scrub/scrub_pass.h"
#include "node/scrub/scrub_schedule.h"
#include "node/state/applier.h"
#include "raft/raft_core.h"

namespace flotilla::node {

class Scrubber {
 public:
  // What it refers to outlives the scrubber.
  struct Port {
    const NodeOptions& options;
    NodeEnvironment& env;
    NodeMetrics& metrics;
    const raft::RaftCore& core;
    Applier& applier;
    const CopyHistory& copy_history;
    const uint32_t& cluster_version;
    // Whether a page may be proposed now.
    std::function<bool()> may_propose;
    // Draws on the node's rate, and returns when so many bytes may be read.
    std::function<MonoTime(uint64_t bytes)> reserve;
    // `done` must not run once the replica is gone.
    std::function<void(kv::DigestPage page, WriteDone done)> propose;
    std::function<void(NodeId to, const PeerItem& item)> send;
    // Stops the replica, so that it is repaired or replaced.
    std::function<void(bool is_damaged)> discard;
    // Clears the ancestors in `copy_history`, durably.
    std::function<void()> make_independent;
  };

  Scrubber(ShardId shard, raft::Member self, Port port);

  // May discard the replica.
  void Tick();
  bool IsScrubbing() const { return leader_ && leader_->pass.has_value(); }
  // As Node::Scrub. Precondition: this replica leads.
  ScrubProgress Request(LogIndex after);
  // Takes the rows as of an applied kv::DigestPage.
  void OnPage(std::unique_ptr<PinnedPage> page);
  void OnReport(const DigestReport& report);
  // May discard the replica.
  void OnVerdict(NodeId from, const ScrubVerdict& verdict);

  // Whether this replica leads and knows of a difference that is unresolved.
  bool ReportsDivergence() const { return is_divergent_ && IsLeader(); }

 private:
  // The page whose digests the leader collects.
  struct PendingPage {
    LogIndex index;
    MonoTime deadline;
  };
  // What a leader keeps, and loses with its term.
  struct LeaderState {
    Term term;
    std::optional<ScrubPass> pass;
    // The index of the first page that was judged in that pass.
    LogIndex pass_began{};
    // The next page has drawn on the node's rate, and may be proposed at this time.
    std::optional<MonoTime> propose_at;
    std::optional<PendingPage> pending_page;
    // Each member's newest report. It may come before the leader has applied its entry.
    std::map<raft::Member, DigestReport> reports;
    // These have missed a page. The leader waits for them again once they answer.
    std::set<raft::Member> silent;
    MonoTime remind_at;
    // Whether this leader began `pass` at the first row.
    bool is_pass_whole = false;
    // The result of the last such pass, and the index of its first page.
    ScrubProgress last_result{};
    LogIndex last_result_began{};
  };

  bool IsLeader() const { return port_.core.role() == raft::Role::kLeader; }
  bool HasLeaderStateFor(Term term) const { return leader_.has_value() && leader_->term == term; }
  // With the periodic passes off, a request or an alarm activates the leader for the rest of its
  // term.
  bool IsActive() const {
    return schedule_.is_on() || is_divergent_ || HasLeaderStateFor(port_.core.term());
  }
  bool KnowsCopyHistory() const;
  MonoTime Now() const { return port_.env.clock.Now(); }

  void ScheduleAfterUpgrade();
  void DigestNext();
  void OnDigested(LogIndex index, const Ancestors& ancestors,
                  const absl::StatusOr<kv::PageDigest>& digest);

  void Obey(const ScrubVerdict& verdict);
  void EndAlarm();

  // Starts afresh in a new term of leadership.
  void EnsureLeaderState();
  void BeginPass();
  void ProposePageWhenDue();
  void JudgeWhenAnswered();
  void RaiseAlarm(const Divergence& divergence);
  void EndPass();
  std::optional<raft::Member> NextToRepair(const ScrubPass& pass) const;
  ScrubVerdict StandingVerdict(const raft::Member& to) const;
  void Announce();

  const ShardId shard_;
  const raft::Member self_;
  const Port port_;
  ScrubSchedule schedule_;
  // The cluster version at the last tick, or 0 before the first.
  uint32_t seen_version_ = 0;

  // One page is digested at a time, and only the newest waits.
  bool is_digesting_ = false;
  std::unique_ptr<PinnedPage> waiting_;
  Ancestors ancestors_of_waiting_;
  // The index of the last page that this replica found damaged.
  LogIndex damaged_at_;
  // The pass under way goes on at this row key. Empty: none is known.
  std::string resume_from_;
  // The alarm: a difference is known and unresolved.
  bool is_divergent_ = false;

  std::optional<LeaderState> leader_;
  // A proposal awaits its outcome, maybe from an earlier term.
  bool is_proposing_ = false;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_SCRUB_SCRUBBER_H_
