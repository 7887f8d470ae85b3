#include "cli/records/json_reader.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/utf8.h"
#include "cli/io/json_values.h"
#include "kv/commands/limits.h"
#include <nlohmann/json.hpp>

namespace flotilla::cli {

namespace {

using nlohmann::json;

constexpr const char* kShape = R"(a record is written {"key":"a","value":"1"})";

// The widest stream entry counts as 131,072 values if its strings are in base64. The depth is for
// the fields of other programs, which import ignores.
constexpr JsonLimits kRecordLimits{.depth = 1000, .values = 200'000};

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

void ReadDatabase(const json& object, Record& record) {
  const auto found = object.find(kDatabaseField);
  if (found == object.end()) return;
  if (found->is_number_unsigned() && found->get<uint64_t>() < kv::kDatabaseCount) {
    record.database = found->get<uint32_t>();
  } else {
    record.flaw = {record.line, Quoted(kDatabaseField) + " is not a number from 0 to 15",
                   "correct it, or remove it for database 0"};
  }
}

struct CollectionShape {
  kv::ValueType type;
  const char* example;  // of an element
};
constexpr CollectionShape kCollectionShapes[] = {
    {kv::ValueType::kHash, R"(["field","value"])"},
    {kv::ValueType::kList, R"("element")"},
    {kv::ValueType::kSet, R"("member")"},
    {kv::ValueType::kSortedSet, R"(["member","1.5"])"},
    {kv::ValueType::kStream, R"(["1-0","field","value"])"}};

// This and the next function return nullopt for malformed input.
std::optional<backup::Element> ElementOf(json words, kv::ValueType type) {
  if (HasPlainElements(type)) {
    words = json::array({std::move(words)});
  } else if (!words.is_array() ||
             (type == kv::ValueType::kStream ? words.size() % 2 == 0 : words.size() != 2)) {
    return std::nullopt;
  }
  if (type == kv::ValueType::kSortedSet && words[1].is_number()) words[1] = words[1].dump();
  backup::Element element;
  json holder = json::object();
  for (json& word : words) {
    holder["word"] = std::move(word);
    StatusOr<std::string> bytes = FieldOf(holder, "word");
    if (!bytes.ok()) return std::nullopt;
    element.push_back(*std::move(bytes));
  }
  return element;
}

std::optional<CollectionPart> PartOf(json& object, kv::ValueType type) {
  json& elements = object[std::string(kv::RedisName(type))];
  const json number = object.value(kPartField, json(1U));
  const json has_more = object.value(kMoreField, json(false));
  if (!elements.is_array() || !number.is_number_unsigned() || !has_more.is_boolean()) {
    return std::nullopt;
  }
  CollectionPart part{
      .type = type, .number = number.get<uint64_t>(), .has_more = has_more.get<bool>()};
  for (json& words : elements) {
    std::optional<backup::Element> element = ElementOf(std::move(words), type);
    if (!element.has_value()) return std::nullopt;
    part.elements.push_back(*std::move(element));
  }
  if (part.number == 0 || (part.number == 1 && part.elements.empty())) return std::nullopt;
  return part;
}

void ReadCollectionPart(json& object, Record& record) {
  for (const auto& [type, example] : kCollectionShapes) {
    const std::string name(kv::RedisName(type));
    if (!object.contains(name)) continue;
    if (record.collection.has_value()) {
      record.flaw = {record.line, "the record has two types", "give each collection its own key"};
      return;
    }
    record.collection = PartOf(object, type);
    if (record.collection.has_value()) continue;
    record.flaw = {
        record.line,
        absl::StrCat("the ", name, " is malformed or has no ",
                     type == kv::ValueType::kHash ? "fields" : "elements"),
        absl::StrCat("a ", name, R"( is written {"key":"a",")", name, "\":[", example, "]}")};
  }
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
  if (has_own_names && !object.contains("value")) ReadCollectionPart(object, record);
  if (record.flaw.has_value()) return;
  StatusOr<std::string> value = record.collection.has_value() ? StatusOr<std::string>(std::string())
                                                              : FieldOf(object, value_field_);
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
  if (!has_own_names) return;
  ReadExpiry(object, record);
  ReadDatabase(object, record);
}

}  // namespace flotilla::cli
