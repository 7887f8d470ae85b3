#include "cli/commands/conditions.h"

#include <cstdint>
#include <string>
#include <utility>

#include "base/decimal.h"

namespace flotilla::cli {

namespace {

// Takes the leading characters that are in `set` off the text.
std::string_view TakeLeading(std::string_view& text, std::string_view set) {
  const std::string_view taken = text.substr(0, text.find_first_not_of(set));
  text.remove_prefix(taken.size());
  return taken;
}

}  // namespace

std::optional<Relation> ParseRelation(std::string_view sign) {
  constexpr std::pair<std::string_view, Relation> kSigns[] = {
      {"<", Relation::kLess},   {"<=", Relation::kLessOrEqual}, {"=", Relation::kEqual},
      {"==", Relation::kEqual}, {"!=", Relation::kNotEqual},    {">=", Relation::kGreaterOrEqual},
      {">", Relation::kGreater}};
  for (const auto& [known, relation] : kSigns) {
    if (sign == known) return relation;
  }
  return std::nullopt;
}

std::optional<Condition> ParseComparison(std::string_view text) {
  const std::string_view property = TakeLeading(text, "abcdefghijklmnopqrstuvwxyz");
  TakeLeading(text, " ");
  const std::optional<Relation> relation = ParseRelation(TakeLeading(text, "<=>!"));
  // Further spaces belong to a value.
  if (text.starts_with(' ')) text.remove_prefix(1);
  if (!relation.has_value()) return std::nullopt;
  if (property == "value") return Condition::Value("", *relation, std::string(text));
  TakeLeading(text, " ");
  if (const auto version = ParseNumber<uint64_t>(text); version && property == "version") {
    return Condition::Version("", *relation, *version);
  }
  if (const auto number = ParseNumber<int64_t>(text); number && property == "number") {
    return Condition::Number("", *relation, *number);
  }
  return std::nullopt;
}

}  // namespace flotilla::cli
