// txn: a transaction, written as JSON.
//
//   {"if":   [{"key":"{a}lock","absent":true}],
//    "then": [{"put":"{a}lock","value":"me"},{"increment":"{a}n","by":2}],
//    "else": [{"append":"{a}log","value":"busy"},{"delete":"{a}x"}]}
//
// Conditions: "absent":true, "exists":true, "version":N, "created_version":N, "value":"...", and
// "range_count":N with "prefix", or "from" and "to". All bytes are strings or {"base64":"..."}. A
// put may have a time to live, as "ttl":"30s".
#ifndef FLOTILLA_CLI_COMMANDS_TXN_COMMAND_H_
#define FLOTILLA_CLI_COMMANDS_TXN_COMMAND_H_

#include <optional>
#include <string>
#include <string_view>

#include "cli/io/context.h"
#include "flotilla/types.h"

namespace flotilla::cli {

// INVALID_ARGUMENT says what is wrong. An unknown field is an error.
StatusOr<Transaction> ParseTransaction(std::string_view json);

struct TxnArguments {
  std::optional<std::string> json;  // none: standard input
  bool current = false;             // adds a get of each condition's key to the else branch
};
// Exit code 3 when the conditions did not hold, whatever the "else" branch did.
ExitCode RunTxn(Context& context, const TxnArguments& arguments);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COMMANDS_TXN_COMMAND_H_
