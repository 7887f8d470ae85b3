// The applied state of one replica: its engine and state machine, and the sequences they work on.
// Lives on the node's executor; the blocking work happens elsewhere, and what it found out comes
// back as callbacks on the executor. Callbacks die with the applier.
//
// A hand-over to another thread costs more than a few puts or gets. So those run in place, on the
// executor, as far as the engine can serve them from memory. They draw on `in_place_bytes`, which
// bounds how long the executor is kept from its other work.
#ifndef FLOTILLA_NODE_STATE_APPLIER_H_
#define FLOTILLA_NODE_STATE_APPLIER_H_

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "base/check.h"
#include "base/disk.h"
#include "base/executor.h"
#include "base/ids.h"
#include "base/lifetime.h"
#include "base/limit.h"
#include "kv/command.h"
#include "kv/read.h"
#include "kv/rows/digest.h"
#include "kv/state_machine.h"
#include "node/state/child_draft.h"
#include "node/state/pinned_views.h"
#include "node/state/replica_state.h"
#include "node/state/retired_states.h"
#include "raft/types.h"
#include "storage/engine.h"

namespace flotilla::node {

// A sequence that knows when it has no jobs. Its home executor may then touch what the jobs own.
class CountedSequence final : public Sequence {
 public:
  explicit CountedSequence(std::unique_ptr<Sequence> sequence) : sequence_(std::move(sequence)) {}

  void Run(Task work, Task done) override {
    ++jobs_;
    sequence_->Run(std::move(work), [this, done = std::move(done)]() mutable {
      FLOTILLA_CHECK_GT(jobs_, size_t{0});
      --jobs_;
      done();
    });
  }
  bool idle() const { return jobs_ == 0; }

 private:
  size_t jobs_ = 0;
  const std::unique_ptr<Sequence> sequence_;
};

// A replica's rows as of an entry with a kv::DigestPage, held while later entries are applied.
struct PinnedPage {
  LogIndex index;
  Term term;
  kv::DigestPage page;
  // Declared before the view, which must go first. A snapshot may replace the state meanwhile.
  std::shared_ptr<storage::Engine> engine;
  absl::StatusOr<std::unique_ptr<storage::StateReader>> view;
};

class Applier {
 public:
  struct Applied {
    std::vector<kv::EntryResult> results;
    kv::AppliedState state;  // after the last entry
    storage::EngineStats stats;
    uint64_t batch_bytes = 0;       // written to the engine
    uint64_t tombstone_bytes = 0;   // the part of them that deletes rows
    uint64_t fields_written = 0;    // of hashes
    uint64_t log_bytes = 0;         // of the entries that were applied
    std::vector<raft::Entry> rest;  // did not fit in the batch; apply these next
    // Listed only while the shard has leases, without which nobody waits for a lock.
    std::vector<std::string> deleted_keys;
    // The lists, sorted sets and streams, on which Redis clients may be blocked.
    std::vector<kv::KeyDigest> written_queues;
    // Set when the state and the child's draft have both reached a split. The draft is being
    // flushed.
    std::unique_ptr<ChildDraft> draft;
    // Set when the last entry asks for a digest.
    std::unique_ptr<PinnedPage> page;
    // Set when it releases a snapshot read's hold.
    std::shared_ptr<const PinnedView> view;
  };
  using DurableListener = absl::AnyInvocable<void(storage::DurablePoint)>;
  using Opener = absl::AnyInvocable<absl::StatusOr<ReplicaState>()>;

  // `state` may be empty: a replica that waits for its first snapshot. What is open when the
  // applier goes, or when its state is replaced, is left to `retired`.
  Applier(ShardId shard, ReplicaState state, SequenceSource& sequences, Executor& home,
          DurableListener on_durable, RetiredStates& retired);
  ~Applier();
  Applier(const Applier&) = delete;
  Applier& operator=(const Applier&) = delete;

  bool has_state() const { return holder_->engine != nullptr; }
  // The state as it was opened. Valid only until the next Apply.
  const kv::AppliedState& state() const { return holder_->machine->applied(); }
  storage::DurablePoint durable() const { return holder_->engine->Durable(); }
  bool IsFlushing() const { return holder_->engine->IsFlushing(); }
  bool SkipsManyRows() const { return holder_->engine->SkipsManyRows(); }
  // Returns a getter for the current engine, which yields null once the applier is gone. Call the
  // getter on the executor. A weak_ptr would be unsafe: it could revive a state that is being
  // closed.
  std::function<std::shared_ptr<storage::Engine>()> StateInUse() const;

  // Applies one batch of consecutive entries, one call at a time. Any error is fatal to the
  // replica, except a full disk: then `done` waits until a RetryApply succeeds.
  void Apply(std::vector<raft::Entry> entries,
             absl::AnyInvocable<void(absl::StatusOr<Applied>)> done,
             size_t* in_place_bytes = nullptr);
  // An Apply is under way and found no room.
  bool waits_for_space() const { return retry_ != nullptr; }
  // Retries the write of the applied batch. Precondition: waits_for_space().
  void RetryApply();

  // Executes reads on the newest state. `done` gets one result per read, in order; in several calls
  // when they are large, so that few of them are in memory at once.
  FLOTILLA_LIMIT(size_t, kReadResultBytes, 1 << 20, 1);
  using ReadResults = std::vector<absl::StatusOr<kv::ReadResult>>;
  // Returns shared ownership of the reads, for a caller that needs them again.
  std::shared_ptr<const std::vector<kv::ReadRequest>> Read(
      std::vector<kv::ReadRequest> reads, absl::AnyInvocable<void(ReadResults)> done,
      size_t* in_place_bytes = nullptr);

  // A kv::ScanView reads one of these, and fails with kNotFound if that is gone.
  PinnedViews& views() { return views_; }
  const PinnedViews& views() const { return views_; }

  // Digests the page as bulk work, so that applying and reading go on meanwhile.
  void Digest(std::unique_ptr<PinnedPage> pinned,
              absl::AnyInvocable<void(absl::StatusOr<kv::PageDigest>)> done);

  // Success is reported only to the durable listener; an error goes to `on_error`.
  void Flush(absl::AnyInvocable<void(absl::Status)> on_error);

  // Asks the engine for its figures, which otherwise only a batch renews.
  void RenewStats(absl::AnyInvocable<void(storage::EngineStats)> done);

  // A copy of a durable state: where it stands, and the note that it must be opened with.
  struct Copy {
    kv::AppliedState state;
    std::string note;
  };
  void Checkpoint(storage::EngineSource& engines, const std::string& dir,
                  absl::AnyInvocable<void(absl::StatusOr<Copy>)> done);

  // Begins a child's draft (applier_child.cc) in `dir`, identified by `generation`. It
  // supersedes any earlier draft. The applier buffers the entries it applies from now on, and
  // abandons the draft if they exceed `kept_bytes_max` or the shard's version differs. `done` gets
  // the applied index, which must be durable before OpenDraft.
  void BeginDraft(Generation generation, uint64_t shard_version, std::string dir,
                  uint64_t kept_bytes_max, absl::AnyInvocable<void(LogIndex)> done);
  // Opens the draft, which then follows the state up to the next split, where Apply hands it over.
  // `on_durable` runs whenever more of the draft is durable.
  void OpenDraft(Generation generation, Disk& disk, storage::EngineSource& engines, Task on_durable,
                 absl::AnyInvocable<void(absl::Status)> done);
  // Abandons the draft. An OpenDraft in progress then fails.
  void CancelDraft(Generation generation);
  // Drops the draft and its directory. Allowed at any stage except during OpenDraft.
  void DropDraft(Generation generation, std::unique_ptr<ChildDraft> taken, Disk& disk);
  // Takes a handed-over draft back from an owner that is destroyed before the applier.
  void TakeBack(Generation generation, std::unique_ptr<ChildDraft> taken);
  // Closes a handed-over draft that is being dropped.
  void CloseDraft(std::unique_ptr<ChildDraft> draft);
  // The directory is a child's now.
  void DraftBecameChild(Generation generation) { drafts_.erase(generation); }

  // Makes the directory of a child to come, empty and durable, while the state is still being
  // flushed.
  void PrepareChild(Disk& disk, std::string dir);
  // A copy of the durable state at a split, opened as the child's in the directory prepared last.
  struct Child {
    ReplicaState state;
    std::string note;
  };
  void MakeChild(Disk& disk, storage::EngineSource& engines,
                 absl::AnyInvocable<void(absl::StatusOr<Child>)> done);

  // After everything applied so far: drops the state and opens another, in `dir`. `done` gets
  // where the new one stands.
  void Replace(std::string dir, Opener open,
               absl::AnyInvocable<void(absl::StatusOr<kv::AppliedState>)> done);

 private:
  struct Drafting {
    std::string dir;
    // The draft must not be opened: the state may have gone past the split meanwhile.
    std::atomic<bool> given_up = false;
    // On its way from the bulk sequence to the apply sequence.
    absl::StatusOr<std::unique_ptr<ChildDraft>> opened;
    // The remaining fields are for the apply sequence only. These two hold the entries applied
    // while the draft is being opened, and the bytes that may still be added.
    std::vector<raft::Entry> kept;
    uint64_t kept_bytes_left = 0;
    std::unique_ptr<ChildDraft> draft;  // null until it is open
  };
  // Reached from jobs on the sequences. The executor stands in for an idle apply sequence.
  struct Holder {
    std::shared_ptr<storage::Engine> engine;    // replaced on the executor while nothing applies
    std::unique_ptr<kv::StateMachine> machine;  // only on the apply sequence
    // The result of the last Apply; only on the apply sequence. The state machine has already
    // advanced, so its batch is kept until the write succeeds.
    Applied applied;
    storage::WriteBatch batch;
    storage::EngineStats stats;
    // The draft that follows the state; only on the apply sequence. Null if absent or abandoned.
    std::shared_ptr<Drafting> drafting;
    absl::StatusOr<std::string> child_dir;  // only on the apply sequence
  };
  static absl::StatusOr<Copy> CheckpointNow(storage::Engine& engine, storage::EngineSource& engines,
                                            const std::string& dir, ShardId shard);
  void AdoptDraft(std::shared_ptr<Drafting> drafting, absl::AnyInvocable<void(absl::Status)> done);
  static absl::Status AdoptDraftNow(Holder& holder, const std::shared_ptr<Drafting>& drafting);
  static void GiveUpDraft(Holder& holder);
  static void FollowWithDraft(Holder& holder, std::span<const raft::Entry> entries);
  static std::unique_ptr<ChildDraft> TakeDraftAtSplit(Holder& holder);
  static absl::StatusOr<Child> MakeChildNow(Holder& holder, Disk& disk,
                                            storage::EngineSource& engines);
  using ApplyDone = absl::AnyInvocable<void(absl::StatusOr<Applied>)>;
  static absl::Status ApplyNow(Holder& holder, std::vector<raft::Entry> entries);
  static absl::StatusOr<Applied> WriteNow(Holder& holder);
  void RunWrite(absl::AnyInvocable<absl::Status(Holder&)> prepare, ApplyDone done);
  // Whether the executor may use the engine and the state machine, which then stand at one index.
  bool IsIdle() const { return apply_->idle() && !waits_for_space(); }
  void ApplyInPlace(std::vector<raft::Entry> entries, ApplyDone done);
  static Applied TakeApplied(Holder& holder);
  struct Reading;
  void ReadInPlace(Reading& reading, size_t& in_place_bytes);
  Task Delivery(std::shared_ptr<Reading> reading);
  static void ReadNow(Reading& reading);
  void RunRead(const std::shared_ptr<Reading>& reading);
  void Listen();

  const ShardId shard_;
  Executor& home_;
  DurableListener on_durable_;
  RetiredStates& retired_;
  std::string dir_;  // of the state
  std::shared_ptr<Holder> holder_;
  PinnedViews views_;
  ApplyDone retry_;  // null unless waits_for_space
  // Drafts stay here until their directory is removed or becomes a child's.
  std::map<Generation, std::shared_ptr<Drafting>> drafts_;
  std::unique_ptr<CountedSequence> apply_;
  std::unique_ptr<Sequence> read_;
  std::unique_ptr<Sequence> bulk_;
  // Checkpoints in progress, by directory; each is shared with the job that writes it. The
  // requester becomes responsible for removing one only when its callback runs.
  std::map<std::string, std::shared_ptr<void>> checkpoints_;
  // The state that is being opened in place of this one, with its directory; null: there is none.
  std::pair<std::string, std::shared_ptr<void>> next_state_;
  // The applier's sequences may outlive it.
  Lifetime lifetime_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_APPLIER_H_
