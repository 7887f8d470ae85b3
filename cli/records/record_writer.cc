#include "cli/records/record_writer.h"

#include "base/status_macros.h"
#include "cli/io/text_encoding.h"
#include "cli/records/export_marks.h"

namespace flotilla::cli {

std::string RecordWriter::Begin() const {
  return counted_ && format_ == RecordFormat::kTab ? std::string(kBeginLine) + '\n' : "";
}

std::string RecordWriter::Add(std::string_view key, std::string_view value,
                              uint64_t expire_time_ms) {
  if (format_ != RecordFormat::kTab) {
    return AddJson(key, "\"value\":" + ToJson(value), expire_time_ms);
  }
  ++records_;
  return EscapeField(key) + "\t" + EscapeField(value) + "\n";
}

// Fields are in arrays, because a JSON object has neither binary names nor an order. Scores are
// strings, because JSON has no infinite numbers.
std::string RecordWriter::Add(std::string_view key, const CollectionPart& part,
                              uint64_t expire_time_ms) {
  std::string contents = ToJson(kv::RedisName(part.type)) + ":[";
  const bool is_plain = HasPlainElements(part.type);
  for (const backup::Element& element : part.elements) {
    if (!contents.ends_with('[')) contents += ',';
    if (!is_plain) contents += '[';
    for (const std::string& word : element) contents += ToJson(word) + ',';
    contents.pop_back();
    if (!is_plain) contents += ']';
  }
  contents += ']';
  if (part.number > 1 || part.has_more) {
    contents += "," + ToJson(kPartField) + ":" + std::to_string(part.number);
  }
  if (part.has_more) contents += "," + ToJson(kMoreField) + ":true";
  return AddJson(key, contents, expire_time_ms);
}

std::string RecordWriter::AddJson(std::string_view key, const std::string& contents,
                                  uint64_t expire_time_ms) {
  ++records_;
  std::string open = "{\"key\":" + ToJson(key) + "," + contents;
  if (expire_time_ms != 0)
    open += "," + ToJson(kExpiryField) + ":" + std::to_string(expire_time_ms);
  if (database_ != 0) open += "," + ToJson(kDatabaseField) + ":" + std::to_string(database_);
  if (!counted_) return open + "}\n";
  return records_ == 1 ? open + "," + ToJson(kBeginField) + ":" + ToJson(kBeginValue)
                       : "}\n" + open;
}

std::string RecordWriter::End(bool whole) const {
  if (!counted_) return "";
  const std::string count = std::to_string(records_);
  if (format_ == RecordFormat::kTab)
    return whole ? std::string(kBeforeCount).append(count).append(kAfterCount) + '\n' : "";
  if (records_ == 0) return "";
  return whole ? "," + ToJson(kCountField) + ":" + count + "}\n" : "}\n";
}

absl::Status CollectionParts::Add(backup::Element element) {
  if (bytes_ >= backup::kCollectionPartBytes) {
    FLOTILLA_RETURN_IF_ERROR(write_(part_));
    part_.elements.clear();
    ++part_.number;
    bytes_ = 0;
  }
  bytes_ += backup::ElementBytes(element);
  part_.elements.push_back(std::move(element));
  return absl::OkStatus();
}

absl::Status CollectionParts::Finish() {
  part_.has_more = false;
  return write_(part_);
}

}  // namespace flotilla::cli
