#include "cli/records/row_reader.h"

#include <csv.h>

#include <algorithm>
#include <memory>

namespace flotilla::cli {

namespace {

// The widest spreadsheet has as many. The limit bounds the memory of a row.
constexpr size_t kColumnsMax = 16384;

struct QuotedRow {
  std::vector<std::string>& fields;
  bool ended = false;

  static void OnField(void* bytes, size_t size, void* self) {
    std::vector<std::string>& to = static_cast<QuotedRow*>(self)->fields;
    if (to.size() <= kColumnsMax)
      to.emplace_back(std::string_view(static_cast<char*>(bytes), size));
  }
  static void OnEnd(int /*terminator*/, void* self) { static_cast<QuotedRow*>(self)->ended = true; }
};

int IsSpace(unsigned char c) { return c == ' ' ? 1 : 0; }
int Never(unsigned char /*c*/) { return 0; }

}  // namespace

bool RowReader::Read(TableRow& row) {
  while (text_.ReadLine(line_)) {
    // Files that were joined bring a mark each.
    if (!dialect_.binary && line_.text.starts_with(kByteOrderMark))
      line_.text.erase(0, kByteOrderMark.size());
    row.line = line_.number;
    row.bytes = line_.text.size() + std::max<size_t>(line_.end.size(), 1);
    Split(row);
    if (dialect_.quotes && row.has_quoted_field && !ReadQuoted(row)) return false;
    if (row.fields.size() > kColumnsMax) {
      return text_.Refuse({row.line,
                           "the row has more than " + std::to_string(kColumnsMax) + " columns",
                           "name the right separator with --delimiter"});
    }
    if (!IsBlank(row)) return true;
  }
  return false;
}

void RowReader::Split(TableRow& row) const {
  row.fields.clear();
  row.has_quoted_field = false;
  const std::string_view text = line_.text;
  for (size_t start = 0; start <= text.size() && row.fields.size() <= kColumnsMax;) {
    const bool is_last = dialect_.two_fields && !row.fields.empty();
    const size_t end = is_last ? text.size() : text.find(dialect_.delimiter, start);
    const std::string_view field = text.substr(start, end - start);
    row.has_quoted_field |=
        row.fields.emplace_back(dialect_.trim ? Trimmed(field) : field).starts_with('"');
    start += field.size() + 1;
  }
}

bool RowReader::ReadQuoted(TableRow& row) {
  csv_parser parser;
  csv_init(&parser, CSV_STRICT);
  const std::unique_ptr<csv_parser, void (*)(csv_parser*)> owner(&parser, csv_free);
  csv_set_delim(&parser, static_cast<unsigned char>(dialect_.delimiter));
  csv_set_space_func(&parser, dialect_.trim ? IsSpace : Never);
  row.fields.clear();
  row.bytes = 0;
  QuotedRow quoted{row.fields};
  constexpr const char* kAdvice =
      "write a quote within a quoted field twice; --no-quotes stores all quotes as they are";
  do {
    std::string& text = line_.text.append(line_.end.empty() ? "\n" : line_.end);
    row.bytes += text.size();
    if (row.bytes > kRowBytesMax) return text_.RefuseLength(row.line, kRowBytesMax);
    csv_set_blk_size(&parser, row.bytes);  // its buffer grows in such steps
    if (csv_parse(&parser, text.data(), text.size(), QuotedRow::OnField, QuotedRow::OnEnd,
                  &quoted) < text.size()) {
      return text_.Refuse({row.line, "a quote stands in the middle of a field", kAdvice});
    }
    if (quoted.ended) return true;
  } while (text_.ReadLine(line_));
  return text_.has_read_all() && text_.Refuse({row.line, "a quote is never closed", kAdvice});
}

bool RowReader::IsBlank(const TableRow& row) const {
  // An export may hold a key that consists of spaces.
  if (dialect_.escapes && row.fields.size() > 1 && !row.fields[0].empty()) return false;
  return std::ranges::all_of(row.fields,
                             [](const std::string& field) { return Trimmed(field).empty(); });
}

}  // namespace flotilla::cli
