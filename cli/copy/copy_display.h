// What a running copy shows: keys on standard output, and notes and progress on standard error.
#ifndef FLOTILLA_CLI_COPY_COPY_DISPLAY_H_
#define FLOTILLA_CLI_COPY_COPY_DISPLAY_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <thread>

#include "base/mutex.h"
#include "cli/copy/copier.h"
#include "cli/io/context.h"
#include "cli/io/progress.h"

namespace flotilla::cli::copy {

// "copying", "reconciling" or "following".
std::string_view ActivityOf(Phase phase, int64_t complete_unix_ms, bool is_comparing);
// The time since then, and at least 0.
int64_t LagMs(const Environment& environment, int64_t complete_unix_ms);
uint64_t TotalOf(const CountsByReason& counts);
// As in "2 attached to a lease, 1 in database 3".
std::string DescribeCounts(const CountsByReason& counts);
ExitCode ReportCopyError(Context& context, const absl::Status& status);

// A thread of its own redraws the progress, so the lag grows while the copier waits for a source.
class CopyDisplay {
 public:
  CopyDisplay(Context& context, bool only_compares);
  ~CopyDisplay() { Stop(); }
  CopyDisplay(const CopyDisplay&) = delete;
  CopyDisplay& operator=(const CopyDisplay&) = delete;

  void Update(const Copier& copier);
  void Note(std::string_view text);
  void Key(std::string_view finding, const std::string& key, const std::string& why);
  // Keeps the counts so far, and adds those of a new copier from now on.
  void BeginDatabase(uint32_t database);
  // From now on, a copier checks the previous one's result, and adds only its differences.
  void BeginComparison();
  // Ends the progress, and prints the totals as of the last Update.
  void Summarize();

 private:
  void Stop();
  void Redraw();
  std::string DescribeTotals() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  std::string DescribeProgress() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  Context& context_;
  const bool only_compares_;
  const std::chrono::steady_clock::time_point started_;
  Mutex mu_;  // also of both output streams
  CondVar stopped_;
  bool is_stopped_ ABSL_GUARDED_BY(mu_) = false;
  StatusLine line_ ABSL_GUARDED_BY(mu_);
  Totals totals_ ABSL_GUARDED_BY(mu_);
  Phase phase_ ABSL_GUARDED_BY(mu_) = Phase::kScanSource;
  bool is_second_pass_ ABSL_GUARDED_BY(mu_) = false;
  std::optional<uint64_t> compared_keys_ ABSL_GUARDED_BY(mu_);  // set during a comparison
  int64_t complete_unix_ms_ ABSL_GUARDED_BY(mu_) = 0;
  CountsByReason skipped_ ABSL_GUARDED_BY(mu_);
  uint32_t database_ = 0;
  Totals earlier_totals_;
  CountsByReason earlier_skipped_;
  uint64_t keys_shown_ = 0;
  std::thread thread_;
};

}  // namespace flotilla::cli::copy

#endif  // FLOTILLA_CLI_COPY_COPY_DISPLAY_H_
