// Reads records from the rows of a table, and refuses a table that could mean two things.
#ifndef FLOTILLA_CLI_RECORDS_TABLE_READER_H_
#define FLOTILLA_CLI_RECORDS_TABLE_READER_H_

#include <optional>

#include "cli/records/heading.h"
#include "cli/records/record_reader.h"
#include "cli/records/row_reader.h"

namespace flotilla::cli {

class TableReader final : public RecordReader {
 public:
  // `options` outlives the reader.
  TableReader(TextReader& text, const Dialect& dialect, const InputOptions& options)
      : text_(text), dialect_(dialect), options_(options), rows_(text, dialect) {}

  bool Read(Record& record) override;

 private:
  bool TakeMark();
  // Each of these returns false once it has refused the table.
  bool CheckText();
  bool ChooseColumns();
  bool RefuseLateHeading();
  bool RefuseTitle(uint64_t last_line);
  bool CheckWidth();
  bool CheckFirstRecord();

  Record MakeRecord();
  Flaw MissingField() const;
  void ReadBackslashes(Record& record);

  TextReader& text_;
  const Dialect dialect_;
  const InputOptions& options_;
  RowReader rows_;
  TableRow row_;
  Columns columns_;
  size_t width_ = 0;           // of the first row; 0 before it
  uint64_t heading_line_ = 0;  // 0: none
  std::vector<std::string> heading_;
  uint64_t records_ = 0;
  FirstRecordCheck first_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_RECORDS_TABLE_READER_H_
