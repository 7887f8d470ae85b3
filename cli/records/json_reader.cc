#include "cli/records/json_reader.h"

#include <utility>

#include "base/utf8.h"
#include "cli/io/json_values.h"
#include <nlohmann/json.hpp>

namespace flotilla::cli {

namespace {

using nlohmann::json;

constexpr const char* kShape = R"(a record is written {"key":"a","value":"1"})";

// A record needs little. The rest is for the fields of other programs, which import ignores.
constexpr JsonLimits kRecordLimits{.depth = 1000, .values = 100'000};

// Other numbers are refused, because parsing loses their spelling.
StatusOr<std::string> FieldOf(const json& object, const std::string& name) {
  const auto found = object.find(name);
  if (found != object.end() && (found->is_number_integer() || found->is_boolean()))
    return found->dump();
  return BytesField(object, name.c_str());
}

void ReadExpiry(const json& object, Record& record) {
  const auto found = object.find(kExpiryField);
  if (found == object.end() || found->is_null()) return;
  if (found->is_number_unsigned()) {
    record.expire_time_ms = found->get<uint64_t>();
  } else {
    record.flaw = {record.line, Quoted(kExpiryField) + " is not an integer of at least 0",
                   "write it as milliseconds since 1970, or remove it"};
  }
}

// Returns nullopt if the hash is malformed.
std::optional<HashPart> HashOf(json& object) {
  json& pairs = object[kHashField];
  const json number = object.value(kPartField, json(1U));
  const json has_more = object.value(kMoreField, json(false));
  if (!pairs.is_array() || !number.is_number_unsigned() || !has_more.is_boolean()) {
    return std::nullopt;
  }
  HashPart hash{.number = number.get<uint64_t>(), .has_more = has_more.get<bool>()};
  for (json& pair : pairs) {
    if (!pair.is_array() || pair.size() != 2) return std::nullopt;
    json field = json::object();
    field["name"] = std::move(pair[0]);
    field["value"] = std::move(pair[1]);
    StatusOr<std::string> name = FieldOf(field, "name");
    StatusOr<std::string> value = FieldOf(field, "value");
    if (!name.ok() || !value.ok()) return std::nullopt;
    hash.fields.emplace_back(*std::move(name), *std::move(value));
  }
  if (hash.number == 0 || (hash.number == 1 && hash.fields.empty())) return std::nullopt;
  return hash;
}

void CountMarks(const json& object, ExportMarks& marks) {
  const auto begin = object.find(kBeginField);
  if (begin != object.end() && *begin == kBeginValue) ++marks.begins;
  const auto count = object.find(kCountField);
  if (count == object.end() || !count->is_number_unsigned()) return;
  ++marks.ends;
  marks.count += count->get<uint64_t>();
}

}  // namespace

std::optional<JsonLayout> DetectJson(std::string_view start) {
  start = Trimmed(start);
  if (!start.starts_with('{') && !start.starts_with('[')) return std::nullopt;
  const std::string_view line = Trimmed(start.substr(0, start.find_first_of("\r\n")));
  const bool is_array = line.starts_with('[');
  if (json::accept(line)) return is_array ? JsonLayout::kFree : JsonLayout::kLines;
  // In JSON, a tab follows punctuation. In a table, it follows the key.
  if (const size_t tab = line.find('\t'); tab != std::string_view::npos) {
    const bool follows_punctuation =
        std::string_view("[{,:").find(Trimmed(line.substr(0, tab)).back()) !=
        std::string_view::npos;
    if (!follows_punctuation || line.find('"') == std::string_view::npos) return std::nullopt;
  }
  const bool is_tag = line.find_first_of("]}") < line.find_first_of("\"',");
  if (is_tag) return std::nullopt;
  return is_array || line == "{" || line.ends_with(',') ? JsonLayout::kFree : JsonLayout::kLines;
}

JsonReader::JsonReader(TextReader& text, JsonLayout layout, const InputOptions& options)
    : text_(text),
      layout_(layout),
      key_field_(options.key_column.value_or("key")),
      value_field_(options.value_column.value_or("value")),
      detects_etcd_(!options.chooses_columns()) {}

bool JsonReader::Read(Record& record) {
  const bool found = layout_ == JsonLayout::kLines ? ReadLine() : FindObject() && ReadObject();
  if (!found) {
    etcd_.AddNotes(notes_);
    return false;
  }
  record = {.line = object_.number,
            .input_bytes = object_.text.size() + (object_.end == "\r\n" ? 2 : 1)};
  Parse(record);
  // An object that was cut within a character is malformed, whatever its encoding.
  const bool is_closed = Trimmed(object_.text).ends_with('}');
  if (record.flaw.has_value() && is_closed && !IsUtf8(object_.text))
    return text_.RefuseEncoding(record.line);
  return true;
}

bool JsonReader::ReadLine() {
  while (text_.ReadLine(object_, kJsonBytesMax)) {
    if (!Trimmed(object_.text).empty()) return true;
  }
  return false;
}

bool JsonReader::FindObject() {
  for (char c = 0; text_.ReadByte(c);) {
    if (c == '{' && place_ != Place::kAfterElement) {
      if (place_ != Place::kOutside) place_ = Place::kAfterElement;
      return true;
    }
    if (c == '[' && place_ == Place::kOutside) {
      place_ = Place::kArrayStart;
    } else if (c == ',' && place_ == Place::kAfterElement) {
      place_ = Place::kAfterComma;
    } else if (c == ']' && place_ != Place::kOutside) {
      place_ = Place::kOutside;
    } else if (!Trimmed({&c, 1}).empty()) {
      const std::string wanted = place_ == Place::kAfterElement ? "a comma" : "a JSON object";
      return text_.Refuse(
          {text_.line(), "expected " + wanted + ", found " + Quoted({&c, 1}), kShape});
    }
  }
  if (place_ == Place::kOutside || !text_.has_read_all()) return false;
  return text_.Refuse(
      {text_.line(), "the JSON array is not closed", "check that the file is complete"});
}

// This only finds the object's end. The library judges its content.
bool JsonReader::ReadObject() {
  object_ = {.text = "{", .number = text_.line()};
  size_t depth = 1;
  bool in_string = false;
  bool escaped = false;
  for (char c = 0; text_.ReadByte(c);) {
    if (object_.text.size() == kJsonBytesMax)
      return text_.RefuseLength(object_.number, kJsonBytesMax);
    object_.text += c;
    if (std::exchange(escaped, false)) continue;
    escaped = c == '\\';
    if (c == '"') in_string = !in_string;
    if (in_string) continue;
    if (c == '{') ++depth;
    if (c == '}' && --depth == 0) return true;
  }
  if (!text_.has_read_all()) return false;
  return text_.Refuse(
      {object_.number, "the JSON object is not closed", "check that the file is complete"});
}

void JsonReader::Parse(Record& record) {
  if (const Status within = CheckJsonLimits(object_.text, kRecordLimits); !within.ok()) {
    record.flaw = {record.line, within.message(),
                   "remove the fields that import ignores, as jq -c '{key,value}' does"};
    return;
  }
  json object = json::parse(object_.text, nullptr, /*allow_exceptions=*/false);
  if (!object.is_object()) {
    record.flaw = {record.line, "it is not a JSON object", kShape};
    return;
  }
  CountMarks(object, marks_);
  if (detects_etcd_ && marks_.begins == 0) etcd_.Observe(object);
  StatusOr<std::string> key = FieldOf(object, key_field_);
  // A record with other names comes from another program, whose fields mean what it likes.
  const bool has_own_names = key_field_ == "key" && value_field_ == "value";
  const bool is_hash = has_own_names && !object.contains("value") && object.contains(kHashField);
  if (is_hash) record.hash = HashOf(object);
  if (is_hash && !record.hash.has_value()) {
    record.flaw = {record.line, "the hash is malformed or has no fields",
                   R"(a hash is written {"key":"a","hash":[["field","value"]]})"};
    return;
  }
  StatusOr<std::string> value =
      is_hash ? StatusOr<std::string>(std::string()) : FieldOf(object, value_field_);
  if (!key.ok() || !value.ok()) {
    const bool has_both = object.contains(key_field_) && object.contains(value_field_);
    record.flaw = {
        record.line, (key.ok() ? value : key).status().message(),
        has_both ? "write it as a string, as jq's tostring does"
                 : std::string(kShape) + "; --key-column and --value-column name other fields"};
    return;
  }
  record.key = *std::move(key);
  record.value = *std::move(value);
  if (has_own_names) ReadExpiry(object, record);
}

}  // namespace flotilla::cli
