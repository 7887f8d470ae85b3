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
// A disk may fail one read and not the next.
FLOTILLA_LIMIT(int, kReplayReadAttempts, 3, 2);

// The caller is the only owner. Destruction waits for the running job and disables all callbacks.
class Reopening : public std::enable_shared_from_this<Reopening> {
 public:
  Reopening(ShardId shard, absl::Status table_damage, ReplicaContext& context, ReplicaStarted done)
      : shard_(shard),
        repairs_in_place_(context.RepairsInPlace()),
        context_(context),
        done_(std::move(done)),
        tables_{.damage = std::move(table_damage)},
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
    std::optional<storage::RecoveredGroup> group = context_.log.Outline(shard_);
    if (!group.has_value()) return Done(absl::NotFoundError("the replica was removed"));
    group_ = *std::move(group);
    auto status = std::make_shared<absl::Status>();
    sequence_->Run([this, status] { *status = OpenState(); },
                   [this, status] {
                     if (!status->ok()) return Done(*status);
                     next_ = LastNotNeeded(group_, tables_).next();
                     ReadEntries();
                   });
  }

  absl::Status OpenState() {
    // Transfers that ended with the replica may have left something. It is not needed as long as
    // the directory that the log names is there. What cannot be removed now goes at the next start.
    if (group_.generation.is_none() ||
        std::ranges::count(context_.dir.GenerationsOf(shard_), group_.generation) > 0) {
      (void)context_.dir.RemoveOtherGenerations(shard_, group_.generation);
    }
    if (!tables_.damage.ok()) {
      context_.dir.MarkDamaged(shard_, group_.generation);
      return absl::OkStatus();
    }
    FLOTILLA_ASSIGN_OR_RETURN(tables_, OpenTables(group_, repairs_in_place_, context_));
    return absl::OkStatus();
  }

  void ReadEntries() {
    const LogIndex last = LastIndexOf(group_);
    // The outline has the other kinds of entries whole.
    while (next_ <= last &&
           (IsLost(group_, next_) || EntryAt(group_, next_).kind != raft::EntryKind::kCommand)) {
      ++next_;
    }
    if (next_ > last) {
      std::ranges::sort(group_.lost, {}, &storage::IndexRange::first);
      return Done(StartFrom(std::move(group_), std::move(tables_), context_));
    }
    // After an error, single entries show which ones are unreadable.
    context_.log.ReadEntries(
        shard_, next_, reads_singly_ ? next_ : last, kReplayReadBytes,
        lifetime_.Guard([this](absl::StatusOr<std::vector<raft::Entry>> entries) {
          OnEntries(std::move(entries));
        }));
  }

  void OnEntries(absl::StatusOr<std::vector<raft::Entry>> entries) {
    if (absl::IsNotFound(entries.status()) && ++moved_ <= kMovedMax) {
      // The log may at any time relocate entries out of segments that it wants to free. They are
      // unreadable until the move is durable.
      context_.log.Enqueue(shard_, storage::AppendRecord{.must_sync = true},
                           lifetime_.Guard([this] { ReadEntries(); }));
      return context_.host.RequestTurn(shard_);
    }
    if (absl::IsDataLoss(entries.status()) && repairs_in_place_) {
      reads_singly_ = true;
      if (++failed_reads_ == kReplayReadAttempts) SkipUnreadable();
      return ReadEntries();
    }
    if (!entries.ok()) return Done(entries.status());
    failed_reads_ = 0;
    std::ranges::move(*entries, &EntryAt(group_, next_));
    next_ = next_ + entries->size();
    ReadEntries();
  }

  void SkipUnreadable() {
    std::vector<storage::IndexRange>& lost = group_.lost;
    const bool extends = !lost.empty() && lost.back().last.next() == next_ &&
                         EntryAt(group_, next_.prev()).term == EntryAt(group_, next_).term;
    if (!extends) lost.push_back({next_, next_});
    lost.back().last = next_;
    ++next_;
    failed_reads_ = 0;
  }

  // Must be the last call: the caller releases this object in `done`.
  void Done(absl::StatusOr<ReplicaStart> start) {
    const ReplicaStarted done = std::move(done_);
    const std::shared_ptr<Reopening> self = shared_from_this();
    // Closed before anybody could open it again.
    tables_.state.machine.reset();
    tables_ = {};
    done(std::move(start));
  }

  const ShardId shard_;
  const bool repairs_in_place_;
  ReplicaContext& context_;
  ReplicaStarted done_;
  storage::RecoveredGroup group_;
  OpenedTables tables_;
  LogIndex next_;  // the entry to read
  int moved_ = 0;  // how often entries were on the move
  int failed_reads_ = 0;
  bool reads_singly_ = false;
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

std::shared_ptr<void> ReopenReplica(ShardId shard, absl::Status table_damage,
                                    ReplicaContext& context, ReplicaStarted done) {
  auto reopening =
      std::make_shared<Reopening>(shard, std::move(table_damage), context, std::move(done));
  reopening->Begin();
  return reopening;
}

}  // namespace flotilla::node
