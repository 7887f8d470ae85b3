// What the readers of all formats have in common.
#ifndef FLOTILLA_CLI_RECORDS_RECORD_READER_H_
#define FLOTILLA_CLI_RECORDS_RECORD_READER_H_

#include <optional>
#include <set>
#include <string>

#include "cli/records/export_marks.h"
#include "cli/records/record.h"

namespace flotilla::cli {

class RecordReader {
 public:
  virtual ~RecordReader() = default;

  // Returns false at the end of the pass. The text's reader then has the flaw, if one ended it.
  virtual bool Read(Record& record) = 0;
  // Returns a flaw if the records so far are well-formed, but another program's.
  virtual std::optional<Flaw> RefuseForeign() const { return std::nullopt; }

  const ExportMarks& marks() const { return marks_; }
  // The choices that the user should hear about, each with the option that overrules it.
  const std::set<std::string>& notes() const { return notes_; }

 protected:
  ExportMarks marks_;
  std::set<std::string> notes_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_RECORDS_RECORD_READER_H_
