#include "node/replica/start/replica_reopen.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/lifetime.h"
#include "base/limit.h"
#include "base/status_macros.h"

namespace flotilla::node {

namespace {

FLOTILLA_LIMIT(Duration, kFirstDelay, 1s, 50ms);
FLOTILLA_LIMIT(Duration, kLongestDelay, 30s, 1s);
// A failure this long after the last one has nothing to do with it.
FLOTILLA_LIMIT(Duration, kCalm, 2min, 1s);
FLOTILLA_LIMIT(size_t, kReplayReadBytes, 8 << 20, 1);
FLOTILLA_LIMIT(int, kMovedMax, 10, 5);

// The caller is the only owner. Destruction waits for the running job and disables all callbacks.
class Reopening : public std::enable_shared_from_this<Reopening> {
 public:
  Reopening(ShardId shard, ReplicaContext& context, ReplicaStarted done)
      : shard_(shard),
        context_(context),
        done_(std::move(done)),
        sequence_(
            context.env.sequences.NewSequence(SequenceSource::Use::kApply, context.env.executor)) {}

  // The records that the replica had queued when it stopped must be durable first.
  void Begin() {
    context_.log.Enqueue(shard_, storage::AppendRecord{.must_sync = false},
                         lifetime_.Guard([this] { Recall(); }));
    context_.host.RequestTurn(shard_);
  }

 private:
  void Recall() {
    std::optional<storage::RecalledGroup> recalled = context_.log.Recall(shard_);
    if (!recalled.has_value()) {
      Done(absl::NotFoundError("the replica was removed"));
      return;
    }
    group_ = std::move(recalled->group);
    last_ = recalled->last_index;
    auto opened = std::make_shared<absl::StatusOr<ReplicaState>>(ReplicaState());
    sequence_->Run([this, opened] { *opened = OpenState(); },
                   [this, opened] {
                     if (opened->ok()) {
                       state_ = *std::move(*opened);
                       ReadEntries(group_.snapshot.index.next());
                     } else {
                       Done(opened->status());
                     }
                   });
  }

  absl::StatusOr<ReplicaState> OpenState() {
    // Transfers that ended with the replica may have left something. It is not needed as long as
    // the directory that the log names is there. What cannot be removed now goes at the next start.
    if (group_.generation.is_none() ||
        std::ranges::count(context_.dir.GenerationsOf(shard_), group_.generation) > 0) {
      (void)context_.dir.RemoveOtherGenerations(shard_, group_.generation);
    }
    if (group_.generation.is_none()) return ReplicaState();
    return OpenAppliedState(group_, last_, context_);
  }

  void ReadEntries(LogIndex first) {
    if (first > last_) {
      Done(StartFrom(group_, std::move(state_), context_.options.node));
      return;
    }
    context_.log.ReadEntries(
        shard_, first, last_, kReplayReadBytes,
        lifetime_.Guard([this](absl::StatusOr<std::vector<raft::Entry>> entries) {
          OnEntries(std::move(entries));
        }));
  }

  // The log may at any time relocate entries out of segments that it wants to free. They are
  // unreadable until the move is durable.
  void AwaitDurability() {
    const LogIndex next =
        group_.entries.empty() ? group_.snapshot.index.next() : group_.entries.back().index.next();
    context_.log.Enqueue(shard_, storage::AppendRecord{.must_sync = true},
                         lifetime_.Guard([this, next] { ReadEntries(next); }));
    context_.host.RequestTurn(shard_);
  }

  void OnEntries(absl::StatusOr<std::vector<raft::Entry>> entries) {
    if (absl::IsNotFound(entries.status()) && ++moved_ <= kMovedMax) {
      AwaitDurability();
      return;
    }
    if (!entries.ok()) {
      Done(entries.status());
      return;
    }
    const LogIndex applied =
        state_.machine == nullptr ? group_.snapshot.index : state_.machine->applied().index;
    for (raft::Entry& entry : *entries) {
      // The payloads of applied commands are not needed in memory.
      const bool applied_command =
          entry.index <= applied && entry.kind == raft::EntryKind::kCommand;
      if (applied_command) entry.payload = nullptr;
      group_.entries.push_back(std::move(entry));
    }
    ReadEntries(group_.entries.back().index.next());
  }

  // Must be the last call: the caller releases this object in `done`.
  void Done(absl::StatusOr<ReplicaStart> start) {
    const ReplicaStarted done = std::move(done_);
    const std::shared_ptr<Reopening> self = shared_from_this();
    // Closed before anybody could open it again.
    state_ = {};
    done(std::move(start));
  }

  const ShardId shard_;
  ReplicaContext& context_;
  ReplicaStarted done_;
  storage::RecoveredGroup group_;
  LogIndex last_;
  int moved_ = 0;  // how often entries were on the move
  ReplicaState state_;
  Lifetime lifetime_;
  // Declared last, because its jobs use the other members.
  const std::unique_ptr<Sequence> sequence_;
};

}  // namespace

MonoTime ReopenBackoff::Failed(MonoTime now) {
  const bool calm = !last_failure_.has_value() || now - *last_failure_ > kCalm;
  delay_ = calm ? kFirstDelay : std::min(2 * delay_, kLongestDelay);
  last_failure_ = now;
  return now + delay_;
}

std::shared_ptr<void> ReopenReplica(ShardId shard, ReplicaContext& context, ReplicaStarted done) {
  auto reopening = std::make_shared<Reopening>(shard, context, std::move(done));
  reopening->Begin();
  return reopening;
}

}  // namespace flotilla::node
