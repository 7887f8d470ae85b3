// A call of the chaos suite as JSON, with the fields of Call in chaos/calls.py.
#ifndef FLOTILLA_CHAOS_PROGRAMS_QUESTION_H_
#define FLOTILLA_CHAOS_PROGRAMS_QUESTION_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "chaos/programs/answers.h"
#include "flotilla/future.h"
#include "flotilla/types.h"

namespace flotilla::chaos {

// Reads field by field, and knows the first that is not as it should be. The JSON outlives it.
class Question {
 public:
  explicit Question(const Json& json) : json_(json) {
    if (!json.is_object()) Complain("a question is an object");
    const Json& read = Field("read");
    if (read == "stale") {
      level = ReadLevel::kStale;
    } else if (!read.is_null() && read != "linearizable") {
      Complain("\"read\" is stale or linearizable");
    }
  }

  const std::string& problem() const { return problem_; }
  bool is_bad() const { return !problem_.empty(); }
  // The answer to a bad question.
  Future<Json> Refused() const { return MakeReadyFuture(Failure("INVALID_QUESTION " + problem_)); }
  void Complain(std::string what) {
    if (problem_.empty()) problem_ = std::move(what);
  }

  const Json& Field(const char* name) const { return In(json_, name); }
  // A field of the call's value.
  const Json& Argument(const char* name) const { return In(Field("value"), name); }
  static const Json& In(const Json& object, const char* name) {
    static const Json kNull;
    const bool there = object.is_object() && object.contains(name);
    return there ? object[name] : kNull;
  }

  std::string Key() { return Text(Field("key")); }
  // Numbers are written as their digits.
  std::string Text(const Json& value) {
    if (value.is_string()) return value.get<std::string>();
    if (value.is_number_integer()) return value.dump();
    Complain("where a text belongs stands " + Brief(value));
    return "";
  }
  // Cursors and lease ids are written in hexadecimal.
  std::string Bytes(const Json& value) {
    const std::string hex = Text(value);
    if (hex.size() % 2 == 0 && hex.find_first_not_of("0123456789abcdef") == std::string::npos) {
      return absl::HexStringToBytes(hex);
    }
    Complain("expected hexadecimal digits, but got " + Brief(value));
    return "";
  }
  int64_t Number(const Json& value) {
    if (value.is_number_integer()) return value.get<int64_t>();
    Complain("where a whole number belongs stands " + Brief(value));
    return 0;
  }
  // A list of them, or an object that has a place for the answer to each.
  std::vector<Json> Names(const Json& value) {
    if (!value.is_object()) return List(value);
    std::vector<Json> names;
    for (const auto& [name, answer] : value.items()) names.emplace_back(name);
    return names;
  }
  std::vector<Json> List(const Json& value, std::optional<size_t> size = std::nullopt) {
    const bool fits = value.is_array() && value.size() == size.value_or(value.size());
    if (fits) return value.get<std::vector<Json>>();
    Complain("where a list belongs stands " + Brief(value));
    return std::vector<Json>(size.value_or(0));
  }

  ReadLevel level = ReadLevel::kLinearizable;

 private:
  static std::string Brief(const Json& value) {
    return value.dump(-1, ' ', /*ensure_ascii=*/true, Json::error_handler_t::replace).substr(0, 40);
  }

  const Json& json_;
  std::string problem_;
};

}  // namespace flotilla::chaos

#endif  // FLOTILLA_CHAOS_PROGRAMS_QUESTION_H_
