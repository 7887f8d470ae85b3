// Conditions as users write them, for cas, del and txn.
#ifndef FLOTILLA_CLI_COMMANDS_CONDITIONS_H_
#define FLOTILLA_CLI_COMMANDS_CONDITIONS_H_

#include <optional>
#include <string_view>

#include "flotilla/types.h"

namespace flotilla::cli {

inline constexpr const char* kRelationSigns = "<, <=, =, !=, >= or >";

// Takes one of kRelationSigns, or "==".
std::optional<Relation> ParseRelation(std::string_view sign);

// Reads "number >= 10", "version < 7" or "value != text". The result has no key yet.
std::optional<Condition> ParseComparison(std::string_view text);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COMMANDS_CONDITIONS_H_
