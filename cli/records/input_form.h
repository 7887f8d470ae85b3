// Works out from the content of some input how it is written, and makes readers for it.
#ifndef FLOTILLA_CLI_RECORDS_INPUT_FORM_H_
#define FLOTILLA_CLI_RECORDS_INPUT_FORM_H_

#include <memory>
#include <optional>
#include <string>

#include "cli/records/json_reader.h"
#include "cli/records/record_reader.h"
#include "cli/records/row_reader.h"
#include "cli/records/text_reader.h"

namespace flotilla::cli {

class InputForm {
 public:
  // `bytes` outlives the form.
  InputForm(ByteSource& bytes, InputOptions options);

  // Call this once, before all else. It returns what keeps the form from being certain.
  std::optional<Flaw> Detect();

  const TextSource& source() const { return source_; }
  // The form and `text` outlive the reader.
  std::unique_ptr<RecordReader> NewReader(TextReader& text) const;
  // Says whether the records before a malformed one can still be trusted.
  bool has_independent_lines() const;
  // As in: CSV separated by ";", UTF-16LE.
  std::string Describe() const;

 private:
  std::optional<Flaw> ChooseEncoding();
  void ReadPreamble();
  std::optional<Flaw> ChooseDelimiter(std::string_view start);
  std::optional<Flaw> ChooseDialect(std::string_view start);
  bool BeginsWithHeading(char delimiter) const;
  bool EveryLineHasTab() const;

  InputOptions options_;
  TextSource source_;
  bool encoding_is_marked_ = false;
  std::optional<JsonLayout> json_;
  Dialect dialect_;  // unless json_
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_RECORDS_INPUT_FORM_H_
