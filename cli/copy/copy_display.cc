#include "cli/copy/copy_display.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "backup/hint.h"
#include "base/decimal.h"
#include "base/status_macros.h"
#include "cli/coordination/streaming.h"
#include "cli/io/client_port.h"

namespace flotilla::cli::copy {

namespace {

constexpr uint64_t kKeysOnTerminal = 20;

std::string SecondsText(int64_t ms) {
  const int64_t tenths = (ms + 99) / 100;
  return absl::StrCat(tenths / 10, ".", tenths % 10, " s");
}

const char* HintForSource(const absl::Status& status) {
  if (absl::IsUnauthenticated(status)) return "check --from-user and --from-password-file";
  if (absl::IsPermissionDenied(status))
    return "grant the source's user what docs/reference/copy.md lists";
  if (absl::IsDataLoss(status) || absl::IsAborted(status)) {
    return "run the command again, or use --follow, which recovers by itself";
  }
  return "check the source, its URL and the options for its TLS; then run the command again";
}

}  // namespace

std::string_view ActivityOf(Phase phase, int64_t complete_unix_ms, bool is_comparing) {
  if (complete_unix_ms == 0) return "copying";
  return phase == Phase::kScanned && !is_comparing ? "following" : "reconciling";
}

int64_t LagMs(const Environment& environment, int64_t complete_unix_ms) {
  const Millis now = std::chrono::ceil<Millis>(environment.wall_time().time_since_epoch());
  return std::max<int64_t>(now.count() - complete_unix_ms, 0);
}

uint64_t TotalOf(const CountsByReason& counts) {
  uint64_t total = 0;
  for (const auto& [why, count] : counts) total += count;
  return total;
}

std::string DescribeCounts(const CountsByReason& counts) {
  std::string text;
  for (const auto& [why, count] : counts)
    absl::StrAppend(&text, text.empty() ? "" : ", ", count, " ", why);
  return text;
}

ExitCode ReportCopyError(Context& context, const absl::Status& status) {
  std::string hint = backup::HintOf(status);
  const Status error = FromAbsl(status);
  if (hint.empty() && IsFromCluster(status)) return context.Report("copy, in the target", error);
  // ReportError would give advice on the target's connection options.
  if (hint.empty()) hint = HintForSource(status);
  context.environment().err << "error: copy: " << ToString(error.code())
                            << "\nwhy:   " << error.message() << "\ntry:   " << hint << "\n";
  return ExitCodeOf(error);
}

CopyDisplay::CopyDisplay(Context& context, bool only_compares)
    : context_(context),
      only_compares_(only_compares),
      started_(context.environment().now()),
      line_(context.environment()),
      thread_([this] { Redraw(); }) {}

void CopyDisplay::Stop() {
  {
    MutexLock lock(mu_);
    is_stopped_ = true;
    line_.Clear();
  }
  stopped_.NotifyAll();
  if (thread_.joinable()) thread_.join();
}

void CopyDisplay::Redraw() {
  Environment& environment = context_.environment();
  const Millis interval(environment.err_is_terminal ? 200 : 5000);
  MutexLock lock(mu_);
  while (!is_stopped_) {
    if (stopped_.WaitFor(mu_, interval) || is_stopped_) continue;
    line_.Show(DescribeProgress());
    if (!environment.err_is_terminal) environment.err << DescribeProgress() + "\n";
  }
}

void CopyDisplay::Update(const Copier& copier) {
  MutexLock lock(mu_);
  context_.environment().out.flush();
  if (is_second_pass_) {
    totals_.different = earlier_totals_.different + copier.totals().different;
    compared_keys_ = copier.totals().scanned;
    return;
  }
  totals_ = earlier_totals_ + copier.totals();
  compared_keys_ = copier.compared_keys();
  phase_ = copier.phase();
  complete_unix_ms_ = copier.complete_unix_ms();
  skipped_ = copier.CountSkipped();
  for (const auto& [why, count] : earlier_skipped_) skipped_[why] += count;
}

void CopyDisplay::BeginDatabase(uint32_t database) {
  MutexLock lock(mu_);
  database_ = database;
  earlier_totals_ = totals_;
  earlier_skipped_ = skipped_;
  is_second_pass_ = false;
}

void CopyDisplay::BeginComparison() {
  MutexLock lock(mu_);
  is_second_pass_ = true;
}

void CopyDisplay::Note(std::string_view text) {
  MutexLock lock(mu_);
  line_.Clear();
  context_.environment().err << absl::StrCat("note:  ", AbslView(text), "\n");
}

void CopyDisplay::Key(std::string_view finding, const std::string& key, const std::string& why) {
  if (const MutexLock lock(mu_); is_second_pass_ && finding == "skipped") return;
  if (context_.WantsSentences() && ++keys_shown_ > kKeysOnTerminal) {
    if (keys_shown_ == kKeysOnTerminal + 1) Note("there are more such keys; -o plain lists all");
    return;
  }
  MutexLock lock(mu_);
  line_.Clear();
  Row row = {{"finding", std::string(finding)}, {"key", key}, {"reason", why}};
  if (database_ != 0) row.push_back({"database", uint64_t{database_}});
  MakeStreamPrinter(context_).Print(row);
}

std::string CopyDisplay::DescribeTotals() const {
  std::string text = CountOf(totals_.scanned, "key") + " scanned";
  if (!only_compares_) absl::StrAppend(&text, ", ", totals_.written, " written");
  if (complete_unix_ms_ != 0) text += " including later changes";
  if (totals_.deleted != 0) absl::StrAppend(&text, ", ", totals_.deleted, " deleted");
  if (only_compares_ || totals_.different != 0)
    absl::StrAppend(&text, ", ", totals_.different, " different");
  if (!skipped_.empty()) absl::StrAppend(&text, ", ", TotalOf(skipped_), " skipped");
  return text;
}

std::string CopyDisplay::DescribeProgress() const {
  if (compared_keys_.has_value()) return "comparing: " + CountOf(*compared_keys_, "key");
  const std::string activity(
      only_compares_ ? "comparing" : ActivityOf(phase_, complete_unix_ms_, /*is_comparing=*/false));
  if (complete_unix_ms_ == 0) return activity + ": " + DescribeTotals();
  const std::string lag = SecondsText(LagMs(context_.environment(), complete_unix_ms_));
  if (phase_ != Phase::kScanned) return activity + ": lag " + lag + ", " + DescribeTotals();
  return absl::StrCat(activity, ": lag ", lag, ", ", totals_.written, " written, ", totals_.deleted,
                      " deleted, ", TotalOf(skipped_), " skipped");
}

void CopyDisplay::Summarize() {
  Stop();
  MutexLock lock(mu_);
  Environment& environment = context_.environment();
  const int64_t elapsed_ms = std::chrono::ceil<Millis>(environment.now() - started_).count();
  environment.err << DescribeTotals() << ", " << SecondsText(elapsed_ms) << "\n";
  if (!skipped_.empty()) environment.err << "note:  skipped: " << DescribeCounts(skipped_) << "\n";
  if (!context_.WantsJson()) return;
  context_.MakePrinter().Print({{"scanned", totals_.scanned},
                                {"written", totals_.written},
                                {"deleted", totals_.deleted},
                                {"different", totals_.different},
                                {"skipped", TotalOf(skipped_)},
                                {"elapsed_ms", elapsed_ms}});
}

}  // namespace flotilla::cli::copy
