// The marks at both ends of an export, by which import knows that it is whole (decision 24).
//
//   {"key":"a","value":"1","export":"begin"}       # flotilla export
//   {"key":"b","value":"2","export_count":2}       a<tab>1
//                                                  # flotilla export: 1 records
#ifndef FLOTILLA_CLI_RECORDS_EXPORT_MARKS_H_
#define FLOTILLA_CLI_RECORDS_EXPORT_MARKS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace flotilla::cli {

inline constexpr const char* kBeginField = "export";
inline constexpr const char* kBeginValue = "begin";
inline constexpr const char* kCountField = "export_count";
inline constexpr std::string_view kBeginLine = "# flotilla export";
inline constexpr std::string_view kBeforeCount = "# flotilla export: ";
inline constexpr std::string_view kAfterCount = " records";

// These are sums, so exports may be joined, sorted and added to.
struct ExportMarks {
  uint64_t begins = 0;
  uint64_t ends = 0;
  uint64_t count = 0;

  std::optional<std::string> WhatIsMissing(uint64_t records) const {
    const std::string start = "the export is incomplete: it has " + std::to_string(records);
    if (ends < begins) return start + " records and lacks its final count";
    if (records < count) return start + " of " + std::to_string(count) + " records";
    return std::nullopt;
  }
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_RECORDS_EXPORT_MARKS_H_
