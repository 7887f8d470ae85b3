#include "cli/io/exit_code.h"

#include "cli/io/next_step.h"

namespace flotilla::cli {

namespace {

std::string_view OutcomeText(Outcome outcome) {
  switch (outcome) {
    case Outcome::kNotApplied:
      return "not applied";
    case Outcome::kApplied:
      return "applied";
    case Outcome::kUnknown:
      break;
  }
  return "outcome unknown";
}

ExitCode PrintError(std::ostream& err, std::string_view what, const Status& status,
                    std::string_view outcome, std::string_view next_step) {
  err << "error: " << what << ": " << ToString(status.code());
  const bool repeats_code = status.reason() == ToString(status.code());
  if (!status.reason().empty() && !repeats_code) err << ", " << status.reason();
  if (!outcome.empty()) err << " (" << outcome << ")";
  err << "\nwhy:   " << status.message();
  for (const auto& [name, value] : status.details()) {
    // Connections that failed count as no try, which would contradict the message.
    if (name != "tries" || value != "0") err << "; " << name << ": " << value;
  }
  // A command's own advice does not help if the command could not connect.
  const std::string_view of_connection = NextStepForConnection(status);
  err << "\ntry:   " << (of_connection.empty() ? next_step : of_connection) << "\n";
  return ExitCodeOf(status);
}

}  // namespace

ExitCode ExitCodeOf(const Status& status) {
  if (status.ok()) return kExitOk;
  if (status.outcome() == Outcome::kUnknown) return kExitUnknownOutcome;
  if (status.reason() == reason::kLockHeld) return kExitNotFound;
  if (status.reason() == reason::kNotALock) return kExitNotFound;
  if (status.reason() == reason::kCompacted) return kExitCompacted;
  switch (status.code()) {
    case StatusCode::kInvalidArgument:
      return kExitUsage;
    case StatusCode::kNotFound:
      return kExitNotFound;
    case StatusCode::kUnavailable:
    case StatusCode::kDeadlineExceeded:
    case StatusCode::kResourceExhausted:
      return kExitUnavailable;
    case StatusCode::kPermissionDenied:
    case StatusCode::kUnauthenticated:
      return kExitDenied;
    default:
      return kExitOther;
  }
}

ExitCode ReportError(std::ostream& err, std::string_view what, const Status& status) {
  return PrintError(err, what, status, "", NextStepFor(status, /*command=*/""));
}

ExitCode ReportError(std::ostream& err, std::string_view what, const Status& status,
                     std::string_view what_next) {
  return PrintError(err, what, status, "", what_next);
}

ExitCode ReportWriteError(std::ostream& err, std::string_view what, const Status& status,
                          std::string_view what_next) {
  return PrintError(err, what, status, OutcomeText(status.outcome()), what_next);
}

namespace {

// A message may quote a misplaced URL. Its password may contain any character, even a space.
std::string WithoutUrlLogin(std::string text) {
  const size_t scheme = text.find("://");
  const size_t at = text.rfind('@');
  if (at != std::string::npos && scheme < at) text.replace(scheme, at - scheme, "://***");
  return text;
}

}  // namespace

ExitCode ReportUsageError(std::ostream& err, std::string_view why, std::string_view what_next) {
  err << "error: the command line is wrong\n"
      << "why:   " << WithoutUrlLogin(std::string(why)) << "\n"
      << "try:   " << what_next << "\n";
  return kExitUsage;
}

}  // namespace flotilla::cli
