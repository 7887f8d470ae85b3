// One member of one Raft group, as a pure state machine like etcd-raft or ScyllaDB's raft::fsm. The
// methods take inputs, and TakeOutputs returns the work that they cause. The core has no clock,
// I/O, thread, lock or callback, so its inputs and its seed determine what it does. It is not
// thread-safe: one executor owns it.
//
// The host (node/) must
//   1. feed Tick at a steady rate and Receive with every message addressed to this member;
//   2. after each batch of inputs, carry out TakeOutputs: persist and then report AppendDone, send
//      what may go now, hand over the committed entries and report ApplyDone;
//   3. never send the messages of a PersistRequest before it is durable.
// Appends are asynchronous: the leader replicates in parallel with its own disk write and counts
// itself only after AppendDone (etcd#14370). The core hands out entries to apply only up to
// min(commit, locally durable).
#ifndef FLOTILLA_RAFT_RAFT_CORE_H_
#define FLOTILLA_RAFT_RAFT_CORE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/ids.h"
#include "raft/messages.h"
#include "raft/types.h"

namespace flotilla::raft {

struct RaftOptions {
  // A follower campaigns when it has not heard from a leader for one to two of these timeouts.
  int election_timeout_ticks = 10;
  int heartbeat_ticks = 1;
  bool pre_vote = true;
  bool check_quorum = true;

  // Limits in bytes (Entry::ByteSize). One entry always passes, whatever its size.
  size_t max_message_bytes = 1 << 20;
  size_t max_inflight_bytes_per_peer = 8 << 20;
  size_t max_inflight_messages_per_peer = 256;
  size_t max_uncommitted_bytes = 64 << 20;  // Propose refuses beyond this
  size_t max_apply_batch_bytes = 4 << 20;   // committed entries per Outputs
  size_t max_unapplied_bytes = 64 << 20;    // a follower stops accepting appends beyond this
  size_t entry_cache_bytes = 32 << 20;      // applied payloads kept for slow peers
  size_t max_waiting_reads = 1 << 16;       // ReadIndex refuses beyond this

  // A change of voters needs a majority of new voters that each lag by at most this many entries.
  uint64_t max_voter_lag = 1000;
  // The target of a leadership transfer may lag by at most this many entries.
  uint64_t max_transfer_lag = 128;
  // The target may have at most this many committed entries left to apply. Otherwise, as after a
  // restart, it would be elected and then serve nothing. The figure comes from heartbeats, so the
  // limit must allow for what is written between two of them.
  uint64_t max_transfer_unapplied = 2048;

  // Checks invariants before and after every input (raft/core/invariants.h), at a small cost.
  bool check_invariants = true;

  // The leader commits without a quorum. Only for tests, which must notice the bug.
  bool quorum_of_one = false;
};

// A member's share of its host's memory. It can only lower the limits in RaftOptions.
struct MemoryShare {
  size_t entry_cache_bytes = SIZE_MAX;
  // Also limits what is in flight to a peer, which would drop the excess.
  size_t unapplied_bytes = SIZE_MAX;
};

// The state from which a member starts, read from the log and the applied state.
struct InitialState {
  Member self;
  ShardId group;
  HardState hard_state;
  SnapshotMeta snapshot;  // where the log begins: its first entry has index snapshot.index + 1
  // The durable log after the snapshot, without gaps. Payloads may be absent (null) for commands up
  // to `applied`; configuration entries always carry theirs.
  std::vector<Entry> entries;
  LogIndex applied;  // what the state machine already contains; at least snapshot.index
  // The winner of the election of hard_state.term, if the group inherits that election from its
  // parent in a split (node/replica/split/shard_splitter.h); otherwise none. The vote must be for
  // this member. It leads at once, and the others announce themselves to it. Set this only at a
  // replica's first start: after a restart, nobody knows what the replica did in that term.
  Member elected;
  // The host has no state machine for this member (decision 56). The member votes and appends, but
  // hands out nothing to apply. `applied` only says up to where it needs no payloads in memory.
  bool lacks_state = false;
  // Some payloads are lost, and empty ones stand in for them. Such a member never campaigns.
  bool lacks_payloads = false;
};

// Identifies a read until it is confirmed. ReadIndex never reuses an id.
using ReadId = uint64_t;
// Identifies a PersistRequest until AppendDone.
using Ticket = uint64_t;

// What the host must make durable. The entries replace the log from entries.front().index on.
// Tickets are issued in increasing order and must become durable in that order. A request with
// nothing to write is a barrier, which is done when all earlier requests are.
struct PersistRequest {
  Ticket ticket = 0;
  std::optional<HardState> hard_state;
  std::vector<Entry> entries;
  // The host sends these only once the request is durable.
  std::vector<Message> messages_after;
  // False for a barrier, which adds nothing to the log.
  bool must_sync = true;
};

struct ReadReady {
  ReadId id = 0;
  // The host serves the read once it has applied this index. None means that leadership was lost or
  // never confirmed, and the read must not be served.
  LogIndex index;
};

// A peer needs entries whose payloads are no longer in memory; answer with EntriesFetched.
struct FetchRequest {
  LogIndex first;
  LogIndex last;
  size_t max_bytes = 0;
};

// A peer needs entries that the log has dropped. The host sends it a snapshot at or after
// `at_least`, then calls SnapshotFinished. Each peer has at most one transfer; a request with a
// later `at_least` replaces it.
struct SnapshotRequest {
  Member to;
  Term term;  // of this leader, for the transfer's key (scylladb#29092)
  LogIndex at_least;
};

struct RoleChange {
  Role role = Role::kFollower;
  Term term;
  Member leader;  // none when unknown

  friend bool operator==(const RoleChange&, const RoleChange&) = default;
};

// The work that one batch of inputs has caused.
struct Outputs {
  std::optional<PersistRequest> persist;
  std::vector<Message> messages;  // may be sent at once
  std::vector<Entry> committed;   // apply in order, then report ApplyDone(last index)
  std::vector<ReadReady> reads;
  std::vector<FetchRequest> fetches;
  std::vector<SnapshotRequest> snapshots;
  std::optional<RoleChange> role_change;
  // Non-empty if a disk, here or on a peer, lost acknowledged entries; describes the evidence. The
  // host must stop this replica, which may return only empty and under a new id.
  std::string_view data_loss;
  // With `data_loss`: two replicas have committed different entries, so this one may hold the last
  // copy of some.
  bool is_contradicted = false;

  bool empty() const;
};

// A snapshot that has been received, verified and made live by the host.
struct InstalledSnapshot {
  SnapshotMeta meta;
};

// The place of a proposal in the log. The proposal takes effect if and only if the entry that is
// committed at `index` has `term`.
struct Position {
  LogIndex index;
  Term term;
};

struct PeerProgress {
  Member member;
  bool is_voter = false;
  LogIndex match;
  bool recently_active = false;
  bool snapshot_pending = false;
  // These two are as of its last answer to a heartbeat.
  LogIndex applied{};
  bool lacks_state = false;
};

// A copy of the member's state, for the host, metrics and tests.
struct RaftStatus {
  Member self;
  Role role = Role::kFollower;
  Term term;
  ReplicaId vote;
  Member leader;
  LogIndex commit;
  LogIndex applied;
  LogIndex durable;
  LogIndex first_index;
  LogIndex last_index;
  Configuration configuration;
  LogIndex configuration_index;  // of the entry that set it
  bool configuration_committed = true;
  Member transfer_target;
  std::vector<PeerProgress> peers;  // filled on the leader only
};

class RaftCore {
 public:
  // `seed` determines election jitter and read contexts. It must differ at each start of a replica,
  // so that a late reply to an earlier process is not mistaken for a current one.
  RaftCore(const RaftOptions& options, const InitialState& initial, uint64_t seed);
  ~RaftCore();
  RaftCore(RaftCore&&) noexcept;
  RaftCore& operator=(RaftCore&&) noexcept;

  // One unit of time has passed.
  void Tick();

  // Handles a peer's message. The core validates it first. A message for another replica id, or
  // from an unknown or removed member, is ignored unless the protocol demands a reply.
  void Receive(Message message);

  // Hints that the connection to a node broke. If that node led, the voters pre-campaign one vote
  // round apart, in an order computed from the group and its configuration.
  void PeerLost(NodeId node);

  // Hints that a node has become reachable, so that a candidate repeats its lost vote request.
  void PeerConnected(NodeId node);

  // Appends a command to the log. An error leaves the log unchanged: kFailedPrecondition if this
  // member does not lead or is transferring leadership, kResourceExhausted beyond
  // max_uncommitted_bytes.
  absl::StatusOr<Position> Propose(SharedBytes payload);

  // Enters a joint configuration, and leaves it once that is committed (Raft thesis 4.3). Errors:
  //   kFailedPrecondition  this member does not lead, a change is pending, or no entry of this
  //                        term is committed yet (the single-server bug, raft-dev 2015);
  //   kInvalidArgument     the change is invalid;
  //   kUnavailable         too few of the new voters respond and are caught up to form a majority,
  //                        so the group could not even undo the change. Try again later.
  absl::StatusOr<Position> ProposeConfiguration(const ConfigurationChange& change);

  // Registers a linearizable read, whose outcome arrives as a ReadReady. A follower forwards the
  // request to its leader. kUnavailable: no leader is known.
  absl::StatusOr<ReadId> ReadIndex();

  // Sends the commit index to the followers now, for entries that they should act on promptly.
  // Otherwise they learn it with the next append, heartbeat or read index, which saves a round trip
  // per peer and commit.
  void AnnounceCommit();

  // Transfers leadership to a voter (thesis 3.10), and refuses proposals meanwhile.
  // kFailedPrecondition: this member does not lead. kInvalidArgument: the target is not another
  // voter. kUnavailable: the target has not responded lately, or lags too far.
  absl::Status TransferLeadership(NodeId target);

  // Campaigns now, with PreVote as configured. For a fresh single group and for tests.
  void Campaign();

  // Becomes a follower that knows no leader. The host calls this when it stops driving the core,
  // whose view of the leadership would otherwise go stale.
  void StepDown();

  // While it abstains, a member grants no vote or pre-vote and does not campaign. It still follows
  // a leader, and a leader stays one. For a member that may have forgotten what it promised.
  void SetAbstains(bool abstains);

  // Reports that this request and all earlier ones are durable.
  void AppendDone(Ticket ticket);

  // The state machine contains everything up to `index`.
  void ApplyDone(LogIndex index);

  // Answers a FetchRequest with a prefix of the entries, or with none if the log has dropped them.
  void EntriesFetched(std::vector<Entry> entries);

  // Reports the end of a snapshot transfer. With `ok`, the peer has everything up to `meta_index`.
  void SnapshotFinished(Member to, Term term, bool ok, LogIndex meta_index);

  // Reports that a received snapshot is live and durable. One atomic write must have installed it
  // and dropped the host's log up to it, with any suffix that conflicts. That write must follow all
  // PersistRequests taken so far. The core must get no input between the write and this call,
  // because it would append to a log that is being discarded. kFailedPrecondition, without effect:
  // the snapshot is older than the commit index. Ask WouldInstall first.
  absl::Status SnapshotInstalled(const InstalledSnapshot& snapshot);
  // Whether this member needs the snapshot. If not, its log has or will get those entries, and the
  // host may tell the sender that the transfer is finished.
  bool WouldInstall(const SnapshotMeta& meta) const;
  // The host has learned from a snapshot's sender that this log is committed up to `index`. A
  // leader ignores that.
  void LearnCommit(LogIndex index);

  // Frees the payloads of the applied entries up to `upto`. If a peer needs them later, the core
  // issues a FetchRequest.
  void ForgetApplied(LogIndex upto = LogIndex(UINT64_MAX));
  // Applies to the entries that are sent, received or applied from now on.
  void SetMemoryShare(const MemoryShare& share);
  // Forgets entries up to `index`, which the state machine durably contains. The host calls it
  // after its log holds the compaction. Precondition: index <= applied.
  void Compacted(LogIndex index);
  // The highest index that can be compacted without forcing a snapshot on a peer that keeps up. The
  // host may go further when the log exceeds its budget.
  LogIndex CompactionHint() const;

  Outputs TakeOutputs();
  bool HasOutputs() const;

  RaftStatus Status() const;
  // Cheap accessors for the hot path.
  Role role() const;
  Term term() const;
  Member leader() const;
  LogIndex commit() const;
  LogIndex applied() const;
  LogIndex last_index() const;
  // The size of the entries after applied(), committed or not.
  uint64_t BytesToApply() const;
  // The term of the entry at `index`, none when it is not in [first_index - 1, last_index].
  std::optional<Term> TermAt(LogIndex index) const;
  // The active configuration: the last one in the log, committed or not.
  const Configuration& configuration() const;
  // The configuration as of `index` (for a snapshot at that index) and the index that set it.
  SnapshotMeta MetaAt(LogIndex index) const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace flotilla::raft

#endif  // FLOTILLA_RAFT_RAFT_CORE_H_
