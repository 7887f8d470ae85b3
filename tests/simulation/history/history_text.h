// How the lines of a history tell keys, values and what was done to them (docs/history-format.md).
#ifndef FLOTILLA_TESTS_SIMULATION_HISTORY_HISTORY_TEXT_H_
#define FLOTILLA_TESTS_SIMULATION_HISTORY_HISTORY_TEXT_H_

#include <optional>
#include <string>
#include <string_view>

#include "tests/simulation/history/history.h"

namespace flotilla::simulation {

// Bytes as text: as they are, or in base64 where that would not be plain.
std::string EncodeText(std::string_view bytes);
std::string DecodeText(const std::string& text);

std::string_view NameOf(OpKind kind);
std::optional<OpKind> KindNamed(std::string_view name);

// The reason that an error gives.
std::string_view NameOf(Refusal refusal);
// Of the whole error.
Refusal RefusalNamedIn(std::string_view error);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_HISTORY_HISTORY_TEXT_H_
