// Formats the lines of an export.
#ifndef FLOTILLA_CLI_RECORDS_RECORD_WRITER_H_
#define FLOTILLA_CLI_RECORDS_RECORD_WRITER_H_

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "cli/records/record.h"

namespace flotilla::cli {

class RecordWriter {
 public:
  // `format` is kJson or kTab. A `counted` export carries the marks of export_marks.h.
  RecordWriter(RecordFormat format, bool counted) : format_(format), counted_(counted) {}

  // Applies to the following records. Only JSON names it.
  void set_database(uint32_t database) { database_ = database; }

  // Each returns the next piece of output. A counted JSON line stays open until the next call,
  // because it may turn out to be the last. Only JSON carries an expiry time.
  std::string Begin() const;
  std::string Add(std::string_view key, std::string_view value, uint64_t expire_time_ms);
  // Precondition: the format is kJson.
  std::string Add(std::string_view key, const CollectionPart& part, uint64_t expire_time_ms);
  std::string End(bool whole) const;

 private:
  std::string AddJson(std::string_view key, const std::string& contents, uint64_t expire_time_ms);

  const RecordFormat format_;
  const bool counted_;
  uint32_t database_ = 0;
  uint64_t records_ = 0;
};

// Divides the elements of a collection into the parts that an export writes.
class CollectionParts {
 public:
  using Write = std::function<absl::Status(const CollectionPart& part)>;

  CollectionParts(kv::ValueType type, Write write)
      : part_{.type = type, .has_more = true}, write_(std::move(write)) {}

  absl::Status Add(backup::Element element);
  // Writes the last part.
  absl::Status Finish();

 private:
  CollectionPart part_;
  size_t bytes_ = 0;
  const Write write_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_RECORDS_RECORD_WRITER_H_
