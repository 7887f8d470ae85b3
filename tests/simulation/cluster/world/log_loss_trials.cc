#include "tests/simulation/cluster/world/log_loss_trials.h"

#include <tuple>
#include <utility>

namespace flotilla::simulation {

namespace {

// Each trial copies what is known of all entries, so there are few, spread over the process's life.
constexpr uint64_t kLossTrialsAtFirst = 8;
constexpr uint64_t kBatchesPerLossTrial = 32;
constexpr uint64_t kLossTrialsMax = 40;

auto PromisesOf(const storage::RecoveredGroup& group) {
  return std::tie(group.group, group.replica, group.generation, group.hard_state, group.snapshot,
                  group.engine_note, group.copy_history, group.entries, group.suspect);
}

// Compares the sizes of the entries. Their places may differ, since a lost rewrite leaves the
// earlier copies.
bool HasTheSameSizes(const storage::LogGroup& found, const storage::LogGroup& truth) {
  for (LogIndex index = found.first_index(); index <= found.last_index(); ++index) {
    if (found.IsLost(index) || truth.IsLost(index)) continue;
    if (found.At(index).bytes != truth.At(index).bytes) return false;
  }
  return true;
}

}  // namespace

std::string LogLossTrials::OnBatch(const storage::BatchView& batch, std::string_view bytes,
                                   bool is_rare) {
  const Lsn lsn = batch.header.lsn;
  // An offline recovery goes on from what has survived a crash.
  if (lsn != last_.next()) *this = LogLossTrials();
  last_ = lsn;
  if (!trial_.has_value()) {
    if (trials_ == kLossTrialsMax) return "";
    const bool is_due =
        batches_ > 0 && trials_ < kLossTrialsAtFirst + batches_ / kBatchesPerLossTrial;
    if (is_due && (is_rare || batches_ % 61 == 0)) {
      // Every other trial also loses the batch with the restatements, and waits for later ones.
      const bool loses_two = (++trials_ + batches_ / 8) % 2 == 0;
      trial_ = Trial{.replay = undamaged_,
                     .first_lost = lsn,
                     .last_lost = loses_two ? lsn.next() : lsn,
                     .end = loses_two ? lsn + 4 : lsn.next()};
      trial_->replay.NoteLoss(lsn, trial_->last_lost);
    }
  }
  ++batches_;
  absl::Status applied = undamaged_.ApplyBatch(batch, bytes);
  if (trial_.has_value() && lsn > trial_->last_lost) {
    applied.Update(trial_->replay.ApplyBatch(batch, bytes));
  }
  if (!applied.ok()) return applied.ToString();
  if (!trial_.has_value() || lsn < trial_->end) return "";
  return Judge(*std::exchange(trial_, std::nullopt));
}

std::string LogLossTrials::Judge(Trial trial) const {
  const bool lost_one = trial.first_lost == trial.last_lost;
  const std::string where =
      "without batches " + ToString(trial.first_lost) + " to " + ToString(trial.last_lost) + ", ";
  storage::LogReplay undamaged = undamaged_;
  storage::Recovery truth;
  storage::Recovery found;
  if (const absl::Status read = undamaged.Finish(&truth); !read.ok()) return read.ToString();
  if (const absl::Status read = trial.replay.Finish(&found); !read.ok()) {
    return lost_one ? where + read.ToString() : "";
  }
  if (found.groups.size() != truth.groups.size()) return where + "other replicas exist";
  const auto true_logs = undamaged.TakeGroups();
  const auto found_logs = trial.replay.TakeGroups();
  for (size_t i = 0; i < truth.groups.size(); ++i) {
    const ShardId id = truth.groups[i].group;
    if (found.groups[i].suspect && (!lost_one || truth.groups[i].suspect)) continue;
    if (PromisesOf(found.groups[i]) != PromisesOf(truth.groups[i]) ||
        !HasTheSameSizes(found_logs.at(id), true_logs.at(id))) {
      return where + "group " + ToString(id) + " is suspect or differs";
    }
  }
  return "";
}

}  // namespace flotilla::simulation
