// Reads records from JSON. It holds one object at a time, however large the array around it is.
#ifndef FLOTILLA_CLI_RECORDS_JSON_READER_H_
#define FLOTILLA_CLI_RECORDS_JSON_READER_H_

#include <cstdint>
#include <string_view>

#include "cli/records/foreign_data.h"
#include "cli/records/record_reader.h"
#include "cli/records/text_reader.h"

namespace flotilla::cli {

enum class JsonLayout : uint8_t {
  kLines,  // one object a line
  kFree,   // arrays of objects, or objects that span lines
};

// Returns nullopt for the start of a table, whose first key may well begin with a bracket.
std::optional<JsonLayout> DetectJson(std::string_view start);

class JsonReader final : public RecordReader {
 public:
  JsonReader(TextReader& text, JsonLayout layout, const InputOptions& options);

  bool Read(Record& record) override;
  std::optional<Flaw> RefuseForeign() const override { return etcd_.Refusal(); }

 private:
  enum class Place : uint8_t { kOutside, kArrayStart, kAfterElement, kAfterComma };

  bool ReadLine();
  bool FindObject();
  bool ReadObject();
  void Parse(Record& record);

  TextReader& text_;
  const JsonLayout layout_;
  const std::string key_field_;
  const std::string value_field_;
  const bool detects_etcd_;  // false if the user has named the fields
  EtcdRecordDetector etcd_;
  Place place_ = Place::kOutside;
  Line object_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_RECORDS_JSON_READER_H_
