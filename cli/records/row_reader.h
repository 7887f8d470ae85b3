// Splits the lines of a table into fields. libcsv reads the rows that have quoted fields.
#ifndef FLOTILLA_CLI_RECORDS_ROW_READER_H_
#define FLOTILLA_CLI_RECORDS_ROW_READER_H_

#include <cstdint>
#include <string>
#include <vector>

#include "cli/records/text_reader.h"

namespace flotilla::cli {

// How a table is written.
struct Dialect {
  char delimiter = '\t';
  bool quotes = false;      // as in RFC 4180
  bool escapes = false;     // as export writes them
  bool trim = false;        // spaces around a field do not count
  bool binary = false;      // fields may be other than UTF-8
  bool two_fields = false;  // the second one runs to the end of the line
  // The preview gave little evidence, so the rest of a pipe may still raise a doubt.
  bool undecided = false;
};

struct TableRow {
  std::vector<std::string> fields;
  uint64_t line = 0;
  size_t bytes = 0;
  bool has_quoted_field = false;
};

class RowReader {
 public:
  RowReader(TextReader& text, const Dialect& dialect) : text_(text), dialect_(dialect) {}

  // Skips blank rows, and leaves escapes as they are. Returns false at the end of the pass.
  bool Read(TableRow& row);

 private:
  void Split(TableRow& row) const;
  bool ReadQuoted(TableRow& row);
  bool IsBlank(const TableRow& row) const;

  TextReader& text_;
  const Dialect dialect_;
  Line line_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_RECORDS_ROW_READER_H_
