#include "tests/simulation/store/model/command_model.h"

#include <algorithm>
#include <memory>
#include <set>

#include "absl/strings/match.h"
#include "absl/strings/str_join.h"

namespace flotilla::simulation::store {

bool Asked::Is(size_t word, const char* option) const {
  return word < words.size() && absl::EqualsIgnoreCase(words[word], option);
}

size_t Asked::PlaceOf(const char* option) const {
  for (size_t word = 1; word < words.size(); ++word) {
    if (Is(word, option)) return word;
  }
  return 0;
}

const Elements& Asked::Fields(const std::string& of) const {
  static const Elements kNone;
  const ModelKey* const found = run.Find(of);
  return found != nullptr && found->is_collection() ? *found->fields.list : kNone;
}

std::optional<std::string> Asked::FieldOf(const std::string& field) const {
  const auto found = std::ranges::find(Fields(), field, &Elements::value_type::first);
  return found == Fields().end() ? std::nullopt : std::optional(found->second);
}

void Asked::Store(const std::string& in, kv::ValueType type, Elements elements) const {
  if (elements.empty() && type != kv::ValueType::kStream) return run.Erase(in);
  ModelFields::Sort(type, elements);
  ModelFields& fields = run.Change(in).fields;
  fields.type = type;
  fields.list = std::make_shared<Elements>(std::move(elements));
}

std::string Asked::Replace(const std::string& in, kv::ValueType type, Elements elements) const {
  const int64_t size = std::ssize(elements);
  if (run.Find(in) != nullptr) run.Erase(in);
  if (size > 0) Store(in, type, std::move(elements));
  return Int(size);
}

std::string Asked::Listing(const Elements& elements) const {
  const bool has_scores = Has("withscores") || name().starts_with("zpop");
  if (!has_scores && !Has("withvalues")) return RespNames(elements);
  std::string reply = RespLine('*', std::ssize(elements) * (is_resp3() ? 1 : 2));
  for (const auto& [member, value] : elements) {
    if (is_resp3()) reply += RespLine('*', 2);
    reply += RespBulk(member) + (has_scores ? Score(value) : RespBulk(value));
  }
  return reply;
}

std::string RespArray(const std::vector<std::string>& items, char type) {
  return RespLine(type, std::ssize(items)) + absl::StrJoin(items, "");
}

std::string RespNames(const Elements& elements, char type) {
  std::string reply = RespLine(type, std::ssize(elements));
  for (const auto& [name, value] : elements) reply += RespBulk(name);
  return reply;
}

Elements Between(const Elements& elements, int64_t first, int64_t last) {
  if (first < 0) first = std::max<int64_t>(first + std::ssize(elements), 0);
  if (last < 0) last += std::ssize(elements);
  return Limited(elements, first, std::max<int64_t>(last - first + 1, 0));
}

Elements Limited(const Elements& elements, int64_t offset, int64_t count) {
  Elements part;
  for (int64_t i = offset; i >= 0 && i < std::ssize(elements) && std::ssize(part) != count; ++i)
    part.push_back(elements[i]);
  return part;
}

Elements Without(Elements elements, const Elements& removed) {
  std::set<std::string_view> names;
  for (const auto& [name, value] : removed) names.insert(name);
  std::erase_if(elements, [&names](const auto& element) { return names.contains(element.first); });
  return elements;
}

}  // namespace flotilla::simulation::store
