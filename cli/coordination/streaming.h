// What the commands share that print until they are interrupted.
#ifndef FLOTILLA_CLI_COORDINATION_STREAMING_H_
#define FLOTILLA_CLI_COORDINATION_STREAMING_H_

#include <chrono>
#include <functional>

#include "cli/io/context.h"
#include "cli/io/printer.h"

namespace flotilla::cli {

// The default is plain on a terminal too, because a table needs all its rows to size the columns.
inline Printer MakeStreamPrinter(Context& context) {
  Environment& environment = context.environment();
  return Printer(environment.out, context.options.output.value_or(OutputFormat::kPlain),
                 environment.out_is_terminal);
}

// Waits for the next result of a Watcher or an Observer. Returns nullopt once standard output has
// failed, so that `flotilla watch KEY | head -1` ends without a second change. Calls
// `meanwhile` a few times a second.
template <typename Source>
auto NextWhileRead(
    Environment& environment, Source& source, const std::function<void()>& meanwhile = [] {}) {
  decltype(source.Next(std::chrono::milliseconds())) next;
  while (environment.out) {
    next = source.Next(std::chrono::milliseconds(200));
    if (next.has_value()) break;
    environment.probe_out();
    meanwhile();
  }
  return next;
}

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COORDINATION_STREAMING_H_
