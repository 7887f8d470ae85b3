#include "node/replica/start/replica_keeping.h"

#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/lifetime.h"
#include "base/limit.h"
#include "base/status_macros.h"

namespace flotilla::node {

namespace {

FLOTILLA_LIMIT(size_t, kKeptFileBytes, 8 << 20, 1);
// A disk may fail one read and not the next.
FLOTILLA_LIMIT(int, kKeptReadAttempts, 3, 2);

// The caller is the only owner. Destruction waits for the running job and disables all callbacks.
class Keeping : public std::enable_shared_from_this<Keeping> {
 public:
  Keeping(const storage::KeptDescription& description, ReplicaContext& context, ReplicaKept done)
      : context_(context),
        disk_(context.env.disk),
        done_(std::move(done)),
        kept_{.dir = "", .description = description},
        sequence_(
            context.env.sequences.NewSequence(SequenceSource::Use::kBulk, context.env.executor)) {}

  void Begin() {
    const ShardId shard = kept_.description.shard;
    const std::optional<storage::RecalledGroup> recalled = context_.log.Recall(shard);
    FLOTILLA_CHECK(recalled.has_value());
    const storage::RecoveredGroup& group = recalled->group;
    state_ = context_.dir.GenerationPath(shard, group.generation);
    last_ = recalled->last_index;
    kept_.description.engine_note = group.engine_note;
    kept_.description.first_index = group.snapshot.index.next();
    kept_.description.last_index = group.snapshot.index;
    Task make_dir =
        lifetime_.Guard([this] { Run([this] { return MakeDir(); }, &Keeping::CopyEntries); });
    if (group.suspect) return context_.env.executor.Post(std::move(make_dir));
    // The records that the replica had queued when it stopped must be durable first.
    context_.log.Enqueue(shard, storage::AppendRecord{.must_sync = false}, std::move(make_dir));
    context_.host.RequestTurn(shard);
  }

 private:
  void Run(std::function<absl::Status()> job, void (Keeping::*next)()) {
    auto status = std::make_shared<absl::Status>();
    sequence_->Run([status, job = std::move(job)] { *status = job(); },
                   [this, status, next] { status->ok() ? (this->*next)() : Done(*status); });
  }

  absl::Status MakeDir() {
    FLOTILLA_ASSIGN_OR_RETURN(const bool has_state, disk_.Exists(state_));
    if (!has_state) return absl::OkStatus();
    FLOTILLA_ASSIGN_OR_RETURN(kept_.dir, storage::BeginKeptReplica(disk_, context_.options.data_dir,
                                                                   kept_.description.shard));
    return absl::OkStatus();
  }

  void CopyEntries() {
    if (kept_.dir.empty()) return Done(std::optional<storage::KeptReplica>());
    if (kept_.description.last_index >= last_ || failed_reads_ == kKeptReadAttempts) {
      return Run([this] { return storage::FinishKeptReplica(disk_, kept_, state_); },
                 &Keeping::OnFinished);
    }
    context_.log.ReadEntries(
        kept_.description.shard, kept_.description.last_index.next(), last_, kKeptFileBytes,
        lifetime_.Guard([this](absl::StatusOr<std::vector<raft::Entry>> entries) {
          OnEntries(std::move(entries));
        }));
  }

  void OnEntries(absl::StatusOr<std::vector<raft::Entry>> entries) {
    if (absl::IsDataLoss(entries.status())) {
      // The state and the entries before the damage are still worth keeping.
      ++failed_reads_;
      return CopyEntries();
    }
    if (!entries.ok()) return Done(entries.status());
    failed_reads_ = 0;
    kept_.description.last_index = entries->back().index;
    Run([this,
         read = *std::move(entries)] { return storage::WriteKeptEntries(disk_, kept_.dir, read); },
        &Keeping::CopyEntries);
  }

  void OnFinished() { Done(std::optional(kept_)); }

  // Must be the last call: the caller releases this object in `done`.
  void Done(absl::StatusOr<std::optional<storage::KeptReplica>> kept) {
    const ReplicaKept done = std::move(done_);
    const std::shared_ptr<Keeping> self = shared_from_this();
    done(std::move(kept));
  }

  ReplicaContext& context_;
  Disk& disk_;
  ReplicaKept done_;
  storage::KeptReplica kept_;
  std::string state_;  // the replica's directory
  LogIndex last_;
  int failed_reads_ = 0;
  Lifetime lifetime_;
  // Declared last, because its jobs use the other members.
  const std::unique_ptr<Sequence> sequence_;
};

}  // namespace

std::shared_ptr<void> KeepReplica(const storage::KeptDescription& description,
                                  ReplicaContext& context, ReplicaKept done) {
  auto keeping = std::make_shared<Keeping>(description, context, std::move(done));
  keeping->Begin();
  return keeping;
}

}  // namespace flotilla::node
