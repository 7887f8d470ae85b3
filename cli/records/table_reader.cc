#include "cli/records/table_reader.h"

#include <algorithm>
#include <utility>

#include "base/decimal.h"
#include "cli/io/text_encoding.h"
#include "cli/records/tab_dialect.h"

namespace flotilla::cli {

namespace {

bool Has(const std::string& text, char c) { return text.find(c) != std::string::npos; }

// Markdown draws this below a heading.
bool IsRule(const TableRow& row) {
  return std::ranges::all_of(row.fields, [](const std::string& field) {
    return field.find_first_not_of("-: ") == std::string::npos;
  });
}

std::string Listed(const TableRow& row) {
  constexpr size_t kShownBytes = 200;
  std::string list;
  for (const std::string& field : row.fields) {
    if (list.size() + field.size() > kShownBytes) return list + " ...";
    list += (list.empty() ? "" : ", ") + Quoted(field);
  }
  return list;
}

}  // namespace

bool TableReader::Read(Record& record) {
  while (rows_.Read(row_)) {
    if (TakeMark()) continue;
    if (width_ == 0 && !(CheckText() && ChooseColumns())) return false;
    if (row_.line == heading_line_ ||
        (heading_line_ != 0 && records_ == 0 && dialect_.delimiter == '|' && IsRule(row_)))
      continue;
    if (++records_ <= options_.skip) {
      record = {.line = row_.line};
      return true;
    }
    if (row_.fields == heading_ || IsHeading(row_, options_)) return RefuseLateHeading();
    if (!CheckText() || !CheckWidth()) return false;
    record = MakeRecord();
    if (first_.records() == FirstRecordCheck::kRecordsCompared || record.flaw.has_value())
      return true;
    first_.Add(record);
    return first_.records() < FirstRecordCheck::kRecordsCompared || CheckFirstRecord();
  }
  (void)CheckFirstRecord();
  return false;
}

bool TableReader::TakeMark() {
  if (!dialect_.escapes || row_.fields.size() > 1) return false;
  const std::string_view line = row_.fields[0];
  if (line == kBeginLine) {
    ++marks_.begins;
    return true;
  }
  if (!line.starts_with(kBeforeCount) || !line.ends_with(kAfterCount)) return false;
  const size_t digits = line.size() - kBeforeCount.size() - kAfterCount.size();
  const auto count = ParseNumber<uint64_t>(line.substr(kBeforeCount.size(), digits));
  if (!count.has_value()) return false;
  ++marks_.ends;
  marks_.count += *count;
  return true;
}

bool TableReader::CheckText() {
  // Zeros in a key come from UTF-16 that was appended to other text.
  if (!dialect_.binary &&
      (!std::ranges::all_of(row_.fields, IsUtf8) || Has(row_.fields[0], '\0'))) {
    return text_.RefuseEncoding(row_.line);
  }
  if (!dialect_.undecided) return true;
  if (row_.has_quoted_field && options_.quotes) return text_.Refuse(AmbiguousQuotes(row_.line));
  for (const std::string& field : row_.fields) {
    if (dialect_.escapes ? MayHoldWindowsPath(field)
                         : Has(field, '\\') && UnescapeField(field).has_value())
      return text_.Refuse(AmbiguousBackslash(row_.line));
  }
  return true;
}

bool TableReader::ChooseColumns() {
  width_ = row_.fields.size();
  std::optional<Columns> columns;
  if (options_.header.value_or(IsHeading(row_, options_))) {
    if (width_ == 1 && !options_.chooses_columns()) return RefuseTitle(row_.line);
    heading_line_ = row_.line;
    heading_ = row_.fields;
    columns = ColumnsByHeading(row_, options_);
    if (!options_.header.has_value() && !options_.chooses_columns()) {
      notes_.insert("the first row is taken for a heading; --no-header stores it");
    }
  }
  if (!columns.has_value()) columns = ColumnsByNumber(options_);
  if (!columns.has_value()) {
    return text_.Refuse(
        {row_.line,
         "expected a heading with the columns " + Quoted(options_.key_column.value_or("key")) +
             " and " + Quoted(options_.value_column.value_or("value")) + ", found " + Listed(row_),
         "give --key-column and --value-column a name or a number; --skip-lines N leaves out a "
         "title"});
  }
  columns_ = *columns;
  return true;
}

bool TableReader::RefuseLateHeading() {
  if (heading_line_ != 0 && records_ > 1) {
    return text_.Refuse({row_.line, "the heading comes a second time",
                         "remove that line; --no-header --skip-lines " +
                             std::to_string(heading_line_) + " stores it as a record"});
  }
  return text_.Refuse({row_.line, "this heading has a title or another heading row above it",
                       "--skip-lines " + std::to_string(row_.line - 1) +
                           " begins here; --no-header stores every row"});
}

bool TableReader::RefuseTitle(uint64_t last_line) {
  return text_.Refuse({last_line, "the table seems to begin with a title",
                       "--skip-lines " + std::to_string(last_line) +
                           " leaves it out; --no-header takes every row for a record"});
}

bool TableReader::CheckWidth() {
  for (size_t i = 0; i < row_.fields.size(); ++i) {
    const bool is_used = i == columns_.key || i == columns_.value;
    const bool is_left_out = options_.chooses_columns() && i < width_;
    if (is_used || is_left_out || row_.fields[i].empty()) continue;
    return text_.Refuse(
        {row_.line,
         "the row has " + std::to_string(row_.fields.size()) + " columns: " + Listed(row_),
         options_.chooses_columns() ? "the first row has fewer: quote a field that holds the "
                                      "separator, or leave out a title with --skip-lines N"
                                    : "choose two with --key-column and --value-column, or quote a "
                                      "field that holds the separator"});
  }
  return true;
}

bool TableReader::CheckFirstRecord() {
  if (options_.header.has_value() || options_.skip > 0 || options_.format == RecordFormat::kTab)
    return true;
  const uint64_t line = first_.line();
  const int names = first_.UsualNames();
  if (heading_line_ != 0) {
    return (names < 2 && !(names == 1 && first_.KeyStandsOut())) ||
           text_.Refuse({line, "this row looks like a second heading row",
                         "--skip 1 leaves it out; --header stores it"});
  }
  if (width_ == 1) return true;  // the first row is malformed, and says so itself
  if (first_.LooksLikeTitle()) return RefuseTitle(line);
  if (first_.LowerHeading() != 0 && !dialect_.escapes)
    return RefuseTitle(first_.LowerHeading() - 1);
  // Scripts write plain tab-separated lines without a heading, so a doubt about those takes more.
  const bool is_plain = dialect_.delimiter == '\t' && !dialect_.quotes;
  const bool may_have_heading = !is_plain || (!dialect_.escapes && first_.IsCapitalized());
  const bool stands_out =
      first_.KeyStandsOut() || first_.ValueStandsOut() || first_.HasDefaultNames();
  if (first_.records() > 1 && (names == 2 || (may_have_heading && stands_out))) {
    return text_.Refuse({line,
                         "the first row looks like a heading, with other names than key and value",
                         "--header leaves it out; --no-header stores it; --key-column and "
                         "--value-column choose by name"});
  }
  if (first_.HasLabels() && first_.records() > 1)
    notes_.insert("the first row is taken for a record; --header leaves it out");
  return true;
}

Record TableReader::MakeRecord() {
  Record record{.line = row_.line, .input_bytes = row_.bytes};
  if (row_.fields.size() <= std::max(columns_.key, columns_.value)) {
    record.flaw = MissingField();
    return record;
  }
  record.key = row_.fields[columns_.key];
  record.value = std::move(row_.fields[columns_.value]);
  if (dialect_.delimiter != '\t') return record;
  if (row_.has_quoted_field && options_.quotes && !options_.format.has_value()) {
    notes_.insert(dialect_.quotes ? "quotes around fields are removed; --no-quotes keeps them"
                                  : "quotes around fields are kept; --format tsv removes them");
  }
  if (Has(record.key, '\\') || Has(record.value, '\\')) ReadBackslashes(record);
  return record;
}

Flaw TableReader::MissingField() const {
  const std::string delimiter =
      dialect_.delimiter == '\t' ? "tab" : Quoted({&dialect_.delimiter, 1});
  return {row_.line,
          (row_.fields.size() == 1 ? "there is no " + delimiter + " between key and value: "
                                   : "the row lacks a chosen column: ") +
              Listed(row_),
          records_ == 1 && heading_line_ == 0
              ? "--skip-lines " + std::to_string(row_.line) +
                    " leaves out a title; --delimiter names another separator"
              : "fix the line or remove it"};
}

void TableReader::ReadBackslashes(Record& record) {
  std::optional<std::string> key = UnescapeField(record.key);
  std::optional<std::string> value = UnescapeField(record.value);
  if (!key.has_value() || !value.has_value()) {
    if (!dialect_.escapes) return;
    record.flaw = {record.line, R"(a backslash begins no known escape (\\ \t \n \r \0))",
                   "--format tsv stores backslashes as they are"};
    return;
  }
  if (!options_.format.has_value()) {
    notes_.insert(
        dialect_.escapes
            ? "backslashes are read as the escapes of an export; --format tsv keeps them"
            : "backslashes are kept; --format tab reads them as the escapes of an export");
  }
  if (!dialect_.escapes) return;
  record.key = *std::move(key);
  record.value = *std::move(value);
}

}  // namespace flotilla::cli
