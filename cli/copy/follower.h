// Runs a copier under the copy's lock, saves its checkpoints, and ends it on request.
#ifndef FLOTILLA_CLI_COPY_FOLLOWER_H_
#define FLOTILLA_CLI_COPY_FOLLOWER_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/copy/copier.h"
#include "cli/copy/copy_state.h"
#include "flotilla/kv_client.h"

namespace flotilla::cli::copy {

class Follower {
 public:
  struct Options {
    std::string source;     // its name
    uint32_t database = 0;  // of the target
    std::string prefix;
    Prefixes excluded;
    // If there are any, the copy resumes only if its source had one of these addresses.
    std::vector<std::string> endpoints;
    bool may_replace = false;  // a new copy may begin on existing keys
    bool allow_skipped = false;
    std::function<void(std::string_view text)> on_note;
    std::function<absl::StatusOr<uint64_t>()> read_target_id;
  };

  // The references outlive the follower. `target` works in database 0, where the state is.
  Follower(KvClient& target, const Clock& clock, Options options);
  ~Follower();
  Follower(const Follower&) = delete;
  Follower& operator=(const Follower&) = delete;

  // Takes the lock, and returns where to continue. kFailedPrecondition: the copy is finished, or
  // the keys belong to another copier or to the target's users. `data` works in the copy's
  // database.
  absl::StatusOr<Checkpoint> Begin(KvClient& data);
  // Runs one step of the copier. It may be repeated after an error, except kFailedPrecondition.
  absl::Status Step(Copier& copier);
  absl::Status Save(Copier& copier);

  // A write with this timeout ends before another copier can begin.
  Millis time_left() const { return lock_.has_value() ? lock_->lease().TimeLeft() : Millis(0); }
  // Whether the target has a state for this copy.
  bool is_established() const { return is_established_; }
  bool is_finished() const { return is_finished_; }

 private:
  absl::Status StepUnderLock(Copier& copier);
  absl::Status Lock();
  absl::Status CheckResumes(const CopyState& state) const;
  // Returns "" if the target has none of the copy's keys.
  absl::StatusOr<std::string> FirstKey(KvClient& data) const;
  // Fails if somebody else has changed the state, except to finish the copy.
  absl::StatusOr<StoredCopy> LoadOwn();
  absl::Status Replace(const StoredCopy& stored, Copier& copier);
  bool HasCaughtUp(const Copier& copier) const;

  KvClient& target_;
  const Clock& clock_;
  const Options options_;
  const StateKeys keys_;
  const uint64_t run_;
  std::optional<HeldLock> lock_;
  uint64_t first_version_ = 0;        // of the state that this run began with
  uint64_t updates_ = 0;              // that are known to have succeeded
  std::optional<MonoTime> saved_at_;  // unset: the state must be saved before the next write
  std::string error_;                 // stays until the copy has advanced
  uint64_t request_ = 0;              // the token of the request to finish, if there is one
  MonoTime request_seen_at_;
  MonoTime gives_up_at_ = MonoTime::max();  // on storing a refusal in a full target
  bool is_established_ = false;
  bool is_finished_ = false;
};

}  // namespace flotilla::cli::copy

#endif  // FLOTILLA_CLI_COPY_FOLLOWER_H_
