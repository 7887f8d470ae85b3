// Reads the first line of a script.
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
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

}  // namespace

absl::StatusOr<Script> Script::FromSource(std::string source) {
  Script script{.source = std::move(source)};
  script.sha = Sha1Hex(script.source);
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
