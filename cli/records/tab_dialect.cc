#include "cli/records/tab_dialect.h"

#include <algorithm>
#include <cctype>
#include <string>
#include <string_view>
#include <utility>

#include "cli/io/text_encoding.h"

namespace flotilla::cli {

namespace {

constexpr size_t kNowhere = std::string_view::npos;
// So many lines rarely have the shape of an export by chance.
constexpr uint64_t kLinesOfProof = 1000;

bool IsAlphanumeric(char c) { return std::isalnum(static_cast<unsigned char>(c)) != 0; }

// Tells whether the backslash at `at` follows a drive letter and precedes a name, as in C:\temp.
bool FollowsDrive(std::string_view field, size_t at) {
  if (at < 2 || at + 2 >= field.size() || field[at - 1] != ':' || field[at + 1] == '\\')
    return false;
  const char drive = field[at - 2];
  const bool is_drive = (drive >= 'C' && drive <= 'Z') || drive == 'c' || drive == 'd';
  return is_drive && (at == 2 || !IsAlphanumeric(field[at - 3])) && IsAlphanumeric(field[at + 2]) &&
         std::isupper(static_cast<unsigned char>(field[at + 2])) == 0;
}

// A program that quotes would have doubled a quote between the field's ends.
bool HasLoneQuote(std::string_view field) {
  for (size_t i = field.starts_with('"') ? 1 : 0; i + 1 < field.size(); ++i) {
    if (field[i] == '"' && field[++i] != '"') return true;
  }
  return false;
}

// What the lines tell about the program that wrote them. A line number of 0 means "none".
struct Evidence {
  // The lines have two fields each, ascending keys, line feeds and valid escapes.
  bool could_be_export = true;
  bool has_unknown_escape = false;
  bool has_path = false;
  bool may_have_path = false;
  uint64_t null_line = 0;
  uint64_t lines = 0;
  uint64_t escape_line = 0;  // outside of paths
  uint64_t quoted_line = 0;
  bool has_doubled_quote = false;
  bool has_quoted_key = false;
  bool has_lone_quote = false;
  bool has_control_byte = false;
  bool has_key_value_record = false;
  bool may_begin_with_title = false;
  std::string last_key;

  void AddLine(const Line& line) {
    const std::string_view text = line.text;
    const std::string_view key = text.substr(0, text.find('\t'));
    if (++lines == 1) may_begin_with_title = text[0] == '#' || (text[0] >= 'A' && text[0] <= 'Z');
    std::string bytes = UnescapeField(key).value_or("");
    could_be_export &= std::ranges::count(text, '\t') == 1 && bytes > last_key &&
                       !line.end.starts_with('\r') && text.find('\0') == kNowhere;
    last_key = std::move(bytes);
    has_quoted_key |= key.size() > 2 && key.starts_with('"') && key.ends_with('"');
    has_key_value_record |= text == "key\tvalue";
    for (size_t start = 0; start < text.size();) {
      const std::string_view field = text.substr(start, text.find('\t', start) - start);
      AddField(field, line.number);
      start += field.size() + 1;
    }
  }

  void AddField(std::string_view field, uint64_t line) {
    has_control_byte |=
        field.find("\\0") != kNowhere || std::ranges::any_of(field, [](unsigned char c) {
          return c < 0x1a && std::isspace(c) == 0;
        });
    has_lone_quote |= HasLoneQuote(field);
    if (field.starts_with('"')) {
      if (quoted_line == 0) quoted_line = line;
      has_doubled_quote |= field.find("\"\"", 1) != kNowhere;
    }
    if (field.find('\\') == kNowhere) return;
    if (field == "\\N") {
      null_line = line;
    } else if (!UnescapeField(field).has_value()) {
      has_unknown_escape = true;
      could_be_export = false;
    } else if (field.find('\\') == 2 && FollowsDrive(field, 2)) {
      has_path = true;
    } else {
      may_have_path |= MayHoldWindowsPath(field);
      if (escape_line == 0) escape_line = line;
    }
  }
};

Evidence Gather(const TextSource& source) {
  Evidence evidence;
  TextReader text(source);
  for (Line line; text.ReadLine(line);) {
    if (!Trimmed(line.text).empty()) evidence.AddLine(line);
  }
  return evidence;
}

bool QuotesAreWellFormed(const TextSource& source) {
  TextReader text(source);
  RowReader rows(text, {.quotes = true});
  for (TableRow row; rows.Read(row);) {
  }
  return !text.flaw().has_value();
}

// Returns whether quotes enclose fields, or nullopt if both readings make sense.
std::optional<bool> QuotesEnclose(const TextSource& source, const Evidence& evidence) {
  if (evidence.quoted_line == 0 || (evidence.could_be_export && evidence.has_lone_quote))
    return false;
  const bool writer_quotes = evidence.has_doubled_quote || evidence.has_quoted_key;
  if (!writer_quotes && !QuotesAreWellFormed(source)) return false;
  if (evidence.has_lone_quote) return std::nullopt;
  if (evidence.could_be_export && (!writer_quotes || evidence.escape_line != 0))
    return std::nullopt;
  return true;
}

}  // namespace

std::optional<Flaw> ChooseTabDialect(const TextSource& source, InputOptions& options,
                                     Dialect& dialect) {
  const Evidence evidence = Gather(source);
  if (evidence.null_line != 0) {
    return Flaw{evidence.null_line, "\\N is a database's NULL, and the store has no such value",
                "dump the table as CSV; --format tsv stores all backslashes as they are"};
  }
  const std::optional<bool> quotes = options.quotes ? QuotesEnclose(source, evidence) : false;
  if (!quotes.has_value()) return AmbiguousQuotes(evidence.quoted_line);
  dialect.quotes = *quotes;
  if (dialect.quotes) return std::nullopt;
  const bool is_text_with_path = !evidence.has_control_byte && evidence.may_have_path;
  if (evidence.could_be_export && !evidence.has_path && !is_text_with_path) {
    dialect.escapes = true;
    dialect.undecided =
        evidence.lines < kLinesOfProof && evidence.quoted_line == 0 && !evidence.has_control_byte;
    dialect.binary |= evidence.has_control_byte;
    if (evidence.has_key_value_record && !evidence.may_begin_with_title) options.header = false;
    return std::nullopt;
  }
  const bool keeps_backslashes =
      evidence.has_unknown_escape || (evidence.has_path && !evidence.could_be_export);
  if (evidence.escape_line != 0 && !keeps_backslashes)
    return AmbiguousBackslash(evidence.escape_line);
  dialect.undecided = !keeps_backslashes && !evidence.has_path && evidence.quoted_line == 0;
  return std::nullopt;
}

bool MayHoldWindowsPath(std::string_view field) {
  const bool is_share = field.starts_with("\\\\") && field.size() > 2 && IsAlphanumeric(field[2]);
  const size_t at = field.find('\\', is_share ? 2 : 0);
  if (at == kNowhere || field.substr(at).starts_with("\\\\")) return false;
  const std::string_view before = field.substr(0, at);
  const bool is_variable = at > 2 && before.starts_with('%') && before.ends_with('%');
  return is_share || is_variable || before == "." || before == ".." || FollowsDrive(field, at);
}

Flaw AmbiguousBackslash(uint64_t line) {
  return {line, "a backslash here may be itself, or an escape as export writes them",
          "--format tsv stores backslashes as they are; --format tab reads them as escapes"};
}

Flaw AmbiguousQuotes(uint64_t line) {
  return {line, "the quotes here may enclose the field, or belong to it",
          "--format tsv removes them; --no-quotes keeps them; --format tab reads an export"};
}

}  // namespace flotilla::cli
