// Tells the tab-separated lines of an export from those of other programs (decision 24). The two
// give backslashes and quotes opposite meanings.
#ifndef FLOTILLA_CLI_RECORDS_TAB_DIALECT_H_
#define FLOTILLA_CLI_RECORDS_TAB_DIALECT_H_

#include <cstdint>
#include <optional>

#include "cli/records/record.h"
#include "cli/records/row_reader.h"

namespace flotilla::cli {

// Previews lines that have neither a heading nor a mark, and completes `dialect`. Turns
// `options.header` off for an export that holds the record "key", "value".
std::optional<Flaw> ChooseTabDialect(const TextSource& source, InputOptions& options,
                                     Dialect& dialect);

// Finds C:\temp, \\nas\team and .\new, whose backslashes happen to be valid escapes.
bool MayHoldWindowsPath(std::string_view field);

Flaw AmbiguousBackslash(uint64_t line);
Flaw AmbiguousQuotes(uint64_t line);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_RECORDS_TAB_DIALECT_H_
