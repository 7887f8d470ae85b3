// What the text of a script tells before it runs.
#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "kv/redis/commands.h"
#include "server/core/lua/interpreter.h"
#include "server/core/lua/sha1.h"

namespace flotilla::server::lua {

namespace {

absl::Status ShebangError(absl::string_view problem, absl::string_view word = "") {
  return absl::InvalidArgumentError(absl::StrCat("ERR ", problem, word.substr(0, 128)));
}

absl::Status ReadShebangOption(absl::string_view option, Script& script) {
  if (!absl::ConsumePrefix(&option, "flags="))
    return ShebangError("Unknown lua shebang option: ", option);
  if (option.empty()) return absl::OkStatus();
  for (const absl::string_view flag : absl::StrSplit(option, ',')) {
    if (flag == "no-writes") {
      script.no_writes = true;
    } else if (flag != "allow-oom" && flag != "allow-stale" && flag != "no-cluster" &&
               flag != "allow-cross-slot-keys") {
      return ShebangError("Unexpected flag in script shebang: ", flag);
    }
  }
  return absl::OkStatus();
}

bool TakeToken(absl::string_view& text, absl::string_view token) {
  text = absl::StripLeadingAsciiWhitespace(text);
  return absl::ConsumePrefix(&text, token);
}

absl::string_view TakeAlphanumeric(absl::string_view& text) {
  const absl::string_view word =
      text.substr(0, std::ranges::find_if_not(text, absl::ascii_isalnum) - text.begin());
  text.remove_prefix(word.size());
  return word;
}

// Matches `.call('name', KEYS[n]`, unless another key may follow.
bool TakeCallOnDeclaredKey(absl::string_view& text) {
  const auto take_quote = [&text] { return TakeToken(text, "'") || TakeToken(text, "\""); };
  if (!TakeToken(text, ".call") && !TakeToken(text, ".pcall")) return false;
  if (!TakeToken(text, "(") || !take_quote()) return false;
  const auto* const command = kv::redis::FindCommand(absl::AsciiStrToLower(TakeAlphanumeric(text)));
  if (command == nullptr || command->Has(kv::redis::kEnqueues)) return false;
  if (!take_quote() || !TakeToken(text, ",") || !TakeToken(text, "KEYS[")) return false;
  TakeAlphanumeric(text);
  if (!TakeToken(text, "]")) return false;
  return TakeToken(text, ")") || (command->keys == kv::redis::Keys::kFirst && TakeToken(text, ","));
}

// Any other use of `redis` or `KEYS` might lead to a further key, and so might `_G` or loaded code.
bool NamesOnlyDeclaredKeys(absl::string_view text) {
  while (!text.empty()) {
    const absl::string_view word = TakeAlphanumeric(text);
    if (word == "KEYS" || word == "G" || word == "load" || word == "loadstring") return false;
    if (word == "redis" && !TakeCallOnDeclaredKey(text)) return false;
    if (word.empty()) text.remove_prefix(1);
  }
  return true;
}

}  // namespace

absl::StatusOr<Script> Script::FromSource(std::string source) {
  Script script{.source = std::move(source)};
  script.sha = Sha1Hex(script.source);
  script.names_only_declared_keys = NamesOnlyDeclaredKeys(script.source);
  script.has_shebang = script.source.starts_with("#!");
  if (!script.has_shebang) return script;

  const size_t end = script.source.find('\n');
  if (end == std::string::npos) return ShebangError("Invalid script shebang");
  const absl::string_view line(script.source.data(), end);
  const auto words = absl::StrSplit(line, absl::ByAnyChar(" \t\r"), absl::SkipEmpty());
  auto word = words.begin();
  if (*word != "#!lua") return ShebangError("Unexpected engine in script shebang: ", *word);
  while (++word != words.end()) {
    if (absl::Status status = ReadShebangOption(*word, script); !status.ok()) return status;
  }
  return script;
}

}  // namespace flotilla::server::lua
