#include "node/replica/start/table_check.h"

#include <string>
#include <utility>

#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/applied_state.h"

namespace flotilla::node {

namespace {

// One job reads this much, so that other bulk work gets its turn.
FLOTILLA_LIMIT(uint64_t, kCheckedBytes, 4 << 20, 256);
FLOTILLA_LIMIT(size_t, kCheckedIndexes, 64, 1);

// The caller is the only owner. Destruction waits for the running job and disables all callbacks.
class TableCheck : public std::enable_shared_from_this<TableCheck> {
 public:
  TableCheck(storage::RecoveredGroup group, ReplicaContext& context,
             std::function<void(const absl::Status&)> done)
      : group_(std::move(group)),
        dir_(context.dir),
        engines_(context.env.engines),
        done_(std::move(done)),
        sequence_(
            context.env.sequences.NewSequence(SequenceSource::Use::kBulk, context.env.executor)) {}

  void Continue() {
    auto has_ended = std::make_shared<absl::StatusOr<bool>>();
    sequence_->Run([this, has_ended] { *has_ended = ReadSome(); },
                   [this, has_ended] {
                     if (!has_ended->value_or(true)) return Continue();
                     const std::shared_ptr<TableCheck> self = shared_from_this();
                     done_(has_ended->status());
                   });
  }

 private:
  absl::Status Open() {
    const std::string path = dir_.GenerationPath(group_.group, group_.generation);
    FLOTILLA_ASSIGN_OR_RETURN(state_, engines_.OpenReadOnly(path, group_.engine_note));
    FLOTILLA_ASSIGN_OR_RETURN(const kv::AppliedState applied,
                              kv::LoadApplied(*state_, group_.group));
    if (applied.index < group_.snapshot.index)
      return absl::DataLossError("the tables are older than the log");
    rows_ = state_->NewUncachedIterator();
    rows_->Seek("");
    return absl::OkStatus();
  }

  absl::StatusOr<bool> ReadSome() {
    if (state_ == nullptr) FLOTILLA_RETURN_IF_ERROR(Open());
    for (uint64_t bytes = 0; rows_->Valid(); rows_->Next()) {
      if (bytes >= kCheckedBytes) return false;
      bytes += rows_->key().size() + rows_->value().size();
    }
    FLOTILLA_RETURN_IF_ERROR(rows_->status());
    FLOTILLA_ASSIGN_OR_RETURN(const bool has_ended, state_->CheckIndexes(kCheckedIndexes));
    if (has_ended) FLOTILLA_RETURN_IF_ERROR(dir_.RemoveDamageMark(group_.group, group_.generation));
    return has_ended;
  }

  const storage::RecoveredGroup group_;
  const DataDir& dir_;
  storage::EngineSource& engines_;
  const std::function<void(const absl::Status&)> done_;
  std::unique_ptr<storage::StateReader> state_;
  std::unique_ptr<storage::RowIterator> rows_;
  // Declared last, because its jobs use the other members.
  const std::unique_ptr<Sequence> sequence_;
};

}  // namespace

std::shared_ptr<void> CheckTables(const storage::RecoveredGroup& group, ReplicaContext& context,
                                  std::function<void(const absl::Status&)> done) {
  auto check = std::make_shared<TableCheck>(group, context, std::move(done));
  check->Continue();
  return check;
}

}  // namespace flotilla::node
