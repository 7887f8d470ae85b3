// Decides which keys to compare next: it scans the source, then the target, then checks the result,
// and in between follows the source's changes (decision 48). It does I/O only through store.h.
#ifndef FLOTILLA_CLI_COPY_COPIER_H_
#define FLOTILLA_CLI_COPY_COPIER_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "cli/copy/comparison.h"
#include "cli/copy/key_sync.h"
#include "cli/copy/skipped_keys.h"
#include "cli/copy/store.h"

namespace flotilla::cli::copy {

// The numbers are stored in checkpoints.
enum class Phase : uint8_t {
  kCheckLoss = 0,   // counts the keys that a restarted source lacks, and writes nothing
  kScanSource = 1,  // finds new and changed keys
  kScanTarget = 2,  // finds deleted keys
  kScanned = 3,
};

// A copier can continue from any earlier checkpoint.
struct Checkpoint {
  std::string position{};  // the changes up to here are applied; empty for a new copy
  Phase phase = Phase::kScanSource;
  std::string cursor{};
  uint64_t scanned_keys = 0;  // of the source, before the cursor
  bool must_scan_target = false;
  // The target has every change that the source acknowledged before this time. 0: not yet.
  int64_t complete_unix_ms = 0;
  std::optional<ReasonsByKey> skipped = ReasonsByKey();  // nullopt: a new scan has to find them
  uint64_t target_id = 0;  // of the cluster that complete_unix_ms is about. 0: unknown
  std::string refusal{};   // why the copier has stopped; only `force` makes it go on
  bool is_comparing = false;
  bool must_scan_after_comparison = false;
};

struct CopierOptions {
  Allowed allowed{};
  bool follow = false;
  bool force = false;  // accepts a source that has been replaced or has lost its keys
  Prefixes excluded{};
  // The keys in the source's other databases count as skipped, from this database on.
  uint32_t first_skipped_database = 0;
  // `finding` is "skipped" or "different".
  std::function<void(std::string_view finding, const std::string& key, const std::string& why)>
      on_key;
  std::function<void(std::string_view text)> on_note;
};

struct Totals {
  uint64_t scanned = 0;  // in the latest scan of the source
  uint64_t written = 0;
  uint64_t deleted = 0;
  uint64_t different = 0;

  Totals operator+(const Totals& other) const {
    return {scanned + other.scanned, written + other.written, deleted + other.deleted,
            different + other.different};
  }
};

class Copier {
 public:
  Copier(const Sides& sides, CopierOptions options, Checkpoint from);

  // Does a bounded amount of work, and may be repeated after an error. When following, the first
  // successful step only subscribes. kFailedPrecondition: going on could destroy data.
  absl::Status Step();
  // A cluster that was recovered or restored has another id, and may have lost keys.
  void SetTargetId(uint64_t id);
  // Makes IsVerifiedAt(time) come true. A large copy is compared again only in part.
  void Verify(MonoTime time);

  // --verify holds back the keys that differ, since their changes may be on the way.
  bool has_unconfirmed() const { return !unconfirmed_.empty(); }
  // Compares those keys again. The last time, it reports the ones that still differ.
  absl::Status Recheck(bool is_last);

  Checkpoint checkpoint() const;
  Phase phase() const { return state_.phase; }
  int64_t complete_unix_ms() const { return state_.complete_unix_ms; }
  bool has_refused() const { return !state_.refusal.empty(); }
  // Set while a following copier compares all keys.
  std::optional<uint64_t> compared_keys() const;
  // Whether a comparison after that time has found both sides equal, and no change before it is
  // still on the way.
  bool IsVerifiedAt(MonoTime time) const;
  const Totals& totals() const { return totals_; }
  // By reason, and with the source's omissions that the user did not ask for.
  CountsByReason CountSkipped() const;

 private:
  struct Batch {
    std::vector<std::string> keys;
    std::string next;  // the cursor or position after them
    std::optional<MonoTime> complete_at{};
    size_t done = 0;
  };

  absl::Status Follow();
  absl::Status Subscribe();
  absl::Status Poll();
  absl::Status ApplyChanges();
  void MarkComplete(MonoTime time);
  void BeginComparison(MonoTime deadline = MonoTime::max());
  absl::Status Compare();
  absl::Status Refuse(const std::string& why);
  absl::Status RepeatScan();
  void ScanAgain();
  absl::Status Scan();
  absl::Status FetchPage();
  absl::Status FinishPhase();
  absl::Status CheckLoss();
  void Enter(Phase phase);
  absl::Status Advance(Batch& batch, Millis tolerance, bool is_scan);
  void UpdateSkipped(const std::string& key, const std::string& why, bool is_scan);

  const Sides sides_;
  const CopierOptions options_;
  KeySync sync_;
  Checkpoint state_;
  SkippedKeys skipped_;
  Totals totals_;
  std::optional<Batch> page_;
  std::optional<Batch> changes_;
  // A following copier goes on past the writes that a full target refuses, because later deletions
  // may free space. It must then scan both sides again.
  absl::Status no_space_;  // in the current step
  bool must_scan_again_ = false;
  std::optional<MonoTime> scanning_since_;  // without a look at the changes
  MonoTime phase_began_;
  std::optional<MonoTime> complete_at_;
  // One follows every scan and every interruption. Only in Phase::kScanned.
  std::optional<Comparison> comparison_;
  bool has_noted_difference_ = false;
  int64_t complete_before_comparison_ms_ = 0;
  std::optional<MonoTime> compared_at_;  // when the latest successful comparison began
  std::optional<MonoTime> verify_at_;
  // For a source that reports no changes: when the current scan of both sides began.
  std::optional<MonoTime> scan_began_;
  ReasonsByKey skipped_before_;  // by the previous scan, which has reported them
  // What the current scan of the target has seen.
  uint64_t target_keys_ = 0;
  uint64_t absent_keys_ = 0;
  std::set<std::string> unconfirmed_;
  size_t unconfirmed_bytes_ = 0;  // beyond a page, differences are reported at once
};

}  // namespace flotilla::cli::copy

#endif  // FLOTILLA_CLI_COPY_COPIER_H_
