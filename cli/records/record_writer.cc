#include "cli/records/record_writer.h"

#include "cli/io/text_encoding.h"
#include "cli/records/export_marks.h"

namespace flotilla::cli {

std::string RecordWriter::Begin() const {
  return counted_ && format_ == RecordFormat::kTab ? std::string(kBeginLine) + '\n' : "";
}

std::string RecordWriter::Add(std::string_view key, std::string_view value,
                              uint64_t expire_time_ms) {
  ++records_;
  if (format_ == RecordFormat::kTab) return EscapeField(key) + "\t" + EscapeField(value) + "\n";
  std::string open = "{\"key\":" + ToJson(key) + ",\"value\":" + ToJson(value);
  if (expire_time_ms != 0)
    open += "," + ToJson(kExpiryField) + ":" + std::to_string(expire_time_ms);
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

}  // namespace flotilla::cli
