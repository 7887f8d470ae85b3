// Flushes the log when the process exits or crashes, and routes the output of libraries, above all
// gRPC, into the log.
#ifndef FLOTILLA_SERVER_PROCESS_CRASH_HANDLER_H_
#define FLOTILLA_SERVER_PROCESS_CRASH_HANDLER_H_

#include "server/process/failure.h"
#include "server/process/logging/json_logger.h"

namespace flotilla::server {

// Routes gRPC's messages, failed CHECKs and uncaught exceptions to the log. A crash signal
// (SIGSEGV, SIGABRT, ...) then waits briefly for the log to flush. Call it once; `logger` must live
// until the process ends.
void InstallCrashHandler(JsonLogger& logger);

// Flushes the log and exits without running destructors, which would write or wait for peers that
// are gone.
[[noreturn]] void FlushLogAndExit(JsonLogger& logger, ExitCode code);

// Opens placeholders for closed standard streams. Call it before opening anything: otherwise the
// next file would take a stream's number and receive the log.
void OccupyStandardStreams();

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_PROCESS_CRASH_HANDLER_H_
