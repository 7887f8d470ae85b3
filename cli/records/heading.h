// Tells the heading of a table from its records.
#ifndef FLOTILLA_CLI_RECORDS_HEADING_H_
#define FLOTILLA_CLI_RECORDS_HEADING_H_

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "cli/records/record.h"
#include "cli/records/row_reader.h"

namespace flotilla::cli {

// Both count from 0.
struct Columns {
  size_t key = 0;
  size_t value = 1;
};

// Returns the columns if `row` holds every name that the options ask for: by default "key" and
// "value". Letter case and spaces around a name do not count.
std::optional<Columns> ColumnsByHeading(const TableRow& row, const InputOptions& options);
// Returns nullopt if the options ask for a column by its name.
std::optional<Columns> ColumnsByNumber(const InputOptions& options);
bool IsHeading(const TableRow& row, const InputOptions& options);

// Compares a table's first record with those below it, to find a title or an unknown heading.
class FirstRecordCheck {
 public:
  static constexpr size_t kRecordsCompared = 20;

  void Add(const Record& record);
  size_t records() const { return records_; }
  uint64_t line() const { return first_.line; }

  // The record could be a heading: both fields are plain words.
  bool HasLabels() const;
  // Counts its fields that are usual names of columns, such as "id".
  int UsualNames() const;
  // Its key, or its value, is the only plain word of the column.
  bool KeyStandsOut() const { return records_ > 2 && label_keys_ == 1 && HasLabels(); }
  bool ValueStandsOut() const { return records_ > 2 && label_values_ == 1 && HasLabels(); }
  bool IsCapitalized() const;
  // Its fields are what R, pandas and terse people call two columns.
  bool HasDefaultNames() const;
  bool LooksLikeTitle() const;
  // Returns the line of a likely heading a few rows down, or 0.
  uint64_t LowerHeading() const {
    return lower_heading_line_ < last_line_ ? lower_heading_line_ : 0;
  }

 private:
  Record first_;
  size_t records_ = 0;
  size_t label_keys_ = 0;
  size_t label_values_ = 0;
  size_t empty_values_ = 0;
  size_t keys_with_space_ = 0;
  uint64_t lower_heading_line_ = 0;
  uint64_t last_line_ = 0;
  bool has_gap_below_ = false;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_RECORDS_HEADING_H_
