// Reads values and passwords that are not given on the command line.
#ifndef FLOTILLA_CLI_IO_INPUT_H_
#define FLOTILLA_CLI_IO_INPUT_H_

#include <cstddef>
#include <optional>
#include <string>

#include "cli/io/context.h"
#include "flotilla/status.h"

namespace flotilla::cli {

// No cluster takes a longer key or value, whatever its settings.
inline constexpr size_t kMaxKeyBytes = 4 << 10;
inline constexpr size_t kMaxValueBytes = 8 << 20;
// This exceeds the largest call, even with every byte escaped.
inline constexpr size_t kMaxTransactionBytes = 64 << 20;

// Reads all of standard input. Reports the error and returns nullopt if it is unreadable or longer
// than `limit`.
std::optional<std::string> ReadInput(Context& context, size_t limit);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_IO_INPUT_H_
