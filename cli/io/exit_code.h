// Exit codes for scripts, and three-line errors for people: what failed, why, what to do next.
#ifndef FLOTILLA_CLI_IO_EXIT_CODE_H_
#define FLOTILLA_CLI_IO_EXIT_CODE_H_

#include <ostream>
#include <string_view>

#include "flotilla/status.h"

namespace flotilla::cli {

enum ExitCode : int {
  kExitOk = 0,
  kExitOther = 1,
  kExitUsage = 2,
  kExitNotFound = 3,  // or a condition that did not hold
  kExitUnavailable = 4,
  kExitDenied = 5,
  kExitUnknownOutcome = 6,
  kExitLost = 7,       // a lock or lease that the command was holding
  kExitCompacted = 8,  // the changes after a watch's cursor
  // lock and elect use these as a shell does, and pass on any code of their command.
  kExitCannotRun = 126,
  kExitNoSuchCommand = 127,
  kExitSignalBase = 128,
};

ExitCode ExitCodeOf(const Status& status);

// Writes the three lines; returns the exit code. `what` as in "put \"k\"".
ExitCode ReportError(std::ostream& err, std::string_view what, const Status& status);
// This overload lets the command supply a better hint than the status implies.
ExitCode ReportError(std::ostream& err, std::string_view what, const Status& status,
                     std::string_view what_next);
// Like ReportError, but also states the write's outcome.
ExitCode ReportWriteError(std::ostream& err, std::string_view what, const Status& status,
                          std::string_view what_next);
ExitCode ReportUsageError(std::ostream& err, std::string_view why, std::string_view what_next);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_IO_EXIT_CODE_H_
