#include "tests/simulation/history/history_text.h"

#include <algorithm>
#include <array>
#include <iterator>

#include "absl/strings/escaping.h"

namespace flotilla::simulation {

namespace {

constexpr std::string_view kBase64 = "b64:";

constexpr std::array<std::string_view, 8> kKinds = {
    "read", "write", "delete", "cas", "increment", "append", "count", "delete-range"};
constexpr std::array<std::string_view, 4> kRefusals = {"", "NOT_A_NUMBER", "NUMBER_OVERFLOW",
                                                       "VALUE_TOO_LARGE"};

}  // namespace

std::string EncodeText(std::string_view bytes) {
  const bool plain =
      !bytes.starts_with(kBase64) &&
      std::all_of(bytes.begin(), bytes.end(), [](char c) { return c >= ' ' && c <= '~'; });
  return plain ? std::string(bytes) : std::string(kBase64) + absl::Base64Escape(std::string(bytes));
}

std::string DecodeText(const std::string& text) {
  std::string bytes;
  if (!text.starts_with(kBase64)) return text;
  if (!absl::Base64Unescape(text.substr(kBase64.size()), &bytes)) return text;
  return bytes;
}

std::string_view NameOf(OpKind kind) { return kKinds[static_cast<size_t>(kind)]; }

std::optional<OpKind> KindNamed(std::string_view name) {
  const auto* const found = std::find(kKinds.begin(), kKinds.end(), name);
  if (found == kKinds.end()) return std::nullopt;
  return static_cast<OpKind>(std::distance(kKinds.begin(), found));
}

std::string_view NameOf(Refusal refusal) { return kRefusals[static_cast<size_t>(refusal)]; }

Refusal RefusalNamedIn(std::string_view error) {
  for (const Refusal refusal : {Refusal::kNotANumber, Refusal::kOverflow, Refusal::kTooLarge}) {
    if (error.ends_with(NameOf(refusal))) return refusal;
  }
  return Refusal::kNone;
}

}  // namespace flotilla::simulation
