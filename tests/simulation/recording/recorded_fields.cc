#include "tests/simulation/recording/recorded_fields.h"

#include "tests/simulation/history/history_text.h"

namespace flotilla::simulation {

namespace {

using Json = RecordedJson;

const Json& Null() {
  static const Json kNull;
  return kNull;
}

}  // namespace

void RecordedFields::Complain(const std::string& what) {
  if (!ok()) return;
  status_ = BadEvent(call_.completed_as.value_or(call_.invoked_as), what);
}

void RecordedFields::Refuse(const std::string& what) {
  if (ok()) status_ = absl::UnimplementedError(what);
}

std::string RecordedFields::Text(const Json& value) {
  if (value.is_string()) return DecodeText(value.get<std::string>());
  if (!value.is_number_integer()) Complain("where a text belongs stands " + Brief(value));
  return value.is_number_integer() ? value.dump() : "";
}

std::string RecordedFields::Number(const Json& value) {
  if (value.is_number_integer()) return value.dump();
  Complain("where a whole number belongs stands " + Brief(value));
  return "0";
}

const Json& RecordedFields::Member(const Json& object, const char* name) {
  if (!object.is_object()) {
    Complain("where an object belongs stands " + Brief(object));
    return Null();
  }
  const auto member = object.find(name);
  return member == object.end() ? Null() : *member;
}

const Json& RecordedFields::List(const Json& value) {
  static const Json kNone = Json::array();
  if (value.is_array()) return value;
  Complain("where a list belongs stands " + Brief(value));
  return kNone;
}

const Json& RecordedFields::Tuple(const Json& value, size_t size) {
  static const Json kNulls = Json::array({nullptr, nullptr, nullptr});
  if (value.is_array() && value.size() == size) return value;
  Complain("where a list of " + std::to_string(size) + " belongs stands " + Brief(value));
  return kNulls;
}

const Json& RecordedFields::More(const char* name) {
  return call_.more.is_null() ? Null() : Member(call_.more, name);
}

const Json& RecordedFields::More(const char* name, size_t place) {
  const Json& list = More(name);
  return list.is_array() && place < list.size() ? list[place] : Null();
}

std::string RecordedFields::Brief(const Json& value, size_t longest) {
  std::string text = value.dump(-1, ' ', /*ensure_ascii=*/true, Json::error_handler_t::replace);
  if (text.size() > longest) text = text.substr(0, longest) + "...";
  return text;
}

}  // namespace flotilla::simulation
