// The phase of a replica. Each transition checks that it is allowed.
//
//               HoldSnapshot                BeginInstall
//   running ------------------> draining ------------------> installing
//           <------------------          <------------------
//              ReleaseSnapshot               EndInstall
//
//   any phase --Fail--> failed
//
// - Running: the consensus core takes all inputs.
// - Draining: a received snapshot waits for the work in flight. Messages, ticks and proposals do
//   not reach the core.
// - Installing: the state is being replaced. The core is frozen, so that the snapshot's record is
//   the shard's next record in the log.
// - Failed: the replica refuses every request. This phase is final. Work in flight still completes,
//   but the phase stays failed.
#ifndef FLOTILLA_NODE_REPLICA_SHARED_REPLICA_PHASE_H_
#define FLOTILLA_NODE_REPLICA_SHARED_REPLICA_PHASE_H_

#include <cstdint>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "base/check.h"
#include "base/ids.h"
#include "node/peer/copy_history.h"
#include "storage/snapshot/snapshot_files.h"

namespace flotilla::node {

struct ReceivedSnapshot {
  storage::SnapshotManifest manifest;
  Generation generation;
  Ancestors ancestors{};
  LogHistory history{};  // up to the snapshot
};

class ReplicaPhase {
 public:
  bool is_running() const { return kind_ == Kind::kRunning; }
  bool is_draining() const { return kind_ == Kind::kDraining; }
  bool is_installing() const { return kind_ == Kind::kInstalling; }
  bool has_failed() const { return kind_ == Kind::kFailed; }

  // Whether the applier works on a batch. It never does while a snapshot is being installed.
  bool is_applying() const { return is_applying_; }
  // True while draining or installing. A failed replica may hold a snapshot too.
  bool holds_snapshot() const { return snapshot_.has_value(); }
  const ReceivedSnapshot& snapshot() const {
    FLOTILLA_CHECK(holds_snapshot());
    return *snapshot_;
  }
  // OK unless the replica has failed.
  const absl::Status& failure() const { return failure_; }

  void BeginApply() {
    FLOTILLA_CHECK(is_running() || is_draining());
    FLOTILLA_CHECK(!is_applying_);
    is_applying_ = true;
  }
  void EndApply() {
    FLOTILLA_CHECK(is_applying_);
    is_applying_ = false;
  }

  void HoldSnapshot(ReceivedSnapshot snapshot) {
    FLOTILLA_CHECK(!holds_snapshot());
    Move(Kind::kRunning, Kind::kDraining);
    snapshot_ = std::move(snapshot);
  }
  void BeginInstall() {
    FLOTILLA_CHECK(!has_failed());
    FLOTILLA_CHECK(!is_applying_);
    Move(Kind::kDraining, Kind::kInstalling);
  }
  void EndInstall() { Move(Kind::kInstalling, Kind::kDraining); }
  void ReleaseSnapshot() {
    Move(Kind::kDraining, Kind::kRunning);
    snapshot_.reset();
  }

  void Fail(absl::Status why) {
    FLOTILLA_CHECK(!has_failed());
    FLOTILLA_CHECK(!why.ok());
    kind_ = Kind::kFailed;
    failure_ = std::move(why);
  }

 private:
  enum class Kind : uint8_t { kRunning, kDraining, kInstalling, kFailed };

  void Move(Kind from, Kind to) {
    if (has_failed()) return;
    FLOTILLA_CHECK(kind_ == from);
    kind_ = to;
  }

  Kind kind_ = Kind::kRunning;
  bool is_applying_ = false;
  std::optional<ReceivedSnapshot> snapshot_;
  absl::Status failure_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_SHARED_REPLICA_PHASE_H_
