// Whatever ends the process, what it had to say comes out; and what others in it have to say, gRPC
// above all, becomes lines of the log like any other.
#ifndef FLOTILLA_SERVER_PROCESS_LAST_WORDS_H_
#define FLOTILLA_SERVER_PROCESS_LAST_WORDS_H_

#include "server/logging/json_logger.h"
#include "server/process/failure.h"

namespace flotilla::server {

// Once in a process, whose end the logger lives to see. From then on gRPC's lines, a CHECK that
// fails and an exception that nobody catches go to the log, and a signal that kills the process for
// an error of its own (SIGSEGV, SIGABRT, ...) waits a moment for the log's reader.
void SpeakThrough(JsonLogger& logger);

// Nothing runs any more after it, destructors included: they would write, or wait for peers that
// are gone. What was said comes out first.
[[noreturn]] void EndProcess(JsonLogger& logger, ExitCode code);

// For flotillad's standard streams, before anything is opened: a closed one would be the number of
// the next file, and the log would go there.
void OccupyStandardStreams();

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_PROCESS_LAST_WORDS_H_
