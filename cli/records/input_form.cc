#include "cli/records/input_form.h"

#include <utility>

#include "cli/records/delimiter.h"
#include "cli/records/foreign_data.h"
#include "cli/records/heading.h"
#include "cli/records/tab_dialect.h"
#include "cli/records/table_reader.h"

namespace flotilla::cli {

namespace {

constexpr size_t kSampleBytes = 256 << 10;
constexpr uint64_t kSampleLines = 1000;

std::optional<Flaw> RefuseArchive(std::string_view start) {
  for (const std::string_view magic : {"PK\x03\x04", "\xd0\xcf\x11\xe0"}) {
    if (start.starts_with(magic))
      return Flaw{0, "this is a workbook or a zip archive",
                  "save the sheet as CSV, or unpack the archive"};
  }
  for (const std::string_view magic :
       {"\x1f\x8b\x08", "\x28\xb5\x2f\xfd", "\xfd\x37zXZ", "BZh91AY"}) {
    if (start.starts_with(magic))
      return Flaw{0, "the input is compressed", "unpack it, as in: zcat FILE | flotilla import"};
  }
  return std::nullopt;
}

}  // namespace

InputForm::InputForm(ByteSource& bytes, InputOptions options)
    : options_(std::move(options)), source_{bytes, std::string(kUtf8), options_.skip_lines} {}

std::optional<Flaw> InputForm::Detect() {
  if (auto flaw = ChooseEncoding()) return flaw;
  ReadPreamble();
  const std::string start(TextReader(source_).Peek(kSampleBytes));
  // PowerShell turns whatever it redirects into UTF-16.
  if (auto flaw = RefuseDatabaseFile(start)) return flaw;
  if (options_.format == RecordFormat::kJson) {
    json_ = DetectJson(start).value_or(JsonLayout::kLines);
  } else if (!options_.format.has_value() && !options_.delimiter.has_value()) {
    json_ = DetectJson(start);
  }
  if (json_.has_value()) return RefuseEtcdResponse(start);
  // A warning of etcdctl or kubectl may come before the response.
  if (const size_t end = start.find("\n{"); end != std::string::npos && !options_.format) {
    if (auto flaw = RefuseEtcdResponse(std::string_view(start).substr(end))) return flaw;
  }
  if (auto flaw = ChooseDelimiter(start)) return flaw;
  return ChooseDialect(start);
}

std::optional<Flaw> InputForm::ChooseEncoding() {
  source_.bytes.Rewind(ByteSource::Pass::kPreview);
  const std::string_view start = source_.bytes.Read();
  if (auto flaw = RefuseDatabaseFile(start)) return flaw;
  dialect_.binary = options_.encoding == "binary";
  // A mark outranks the option, as it does in browsers.
  const std::optional<std::string> marked = dialect_.binary ? std::nullopt : DetectEncoding(start);
  encoding_is_marked_ = marked.has_value();
  source_.encoding = marked.value_or(options_.encoding.value_or(source_.encoding));
  if (!TextDecoder(source_.encoding).knows_encoding()) {
    return Flaw{0, "unknown encoding " + Quoted(source_.encoding),
                "iconv --list shows the names that --encoding takes"};
  }
  return dialect_.binary || options_.format == RecordFormat::kTab ? std::nullopt
                                                                  : RefuseArchive(start);
}

// Export, Excel and PowerShell each have a first line of their own.
void InputForm::ReadPreamble() {
  Line line;
  if (!TextReader(source_).ReadLine(line, 1024)) return;
  const std::string& text = line.text;
  if (text == kBeginLine) {
    options_.format = RecordFormat::kTab;
    options_.header = false;
  } else if (text.size() == 5 && text.starts_with("sep=") &&
             options_.format != RecordFormat::kTab) {
    options_.delimiter = options_.delimiter.value_or(text.back());
    ++source_.skip_lines;
  } else if (text.starts_with("#TYPE ") && text.find('\t') == std::string::npos) {
    ++source_.skip_lines;
  }
}

std::optional<Flaw> InputForm::ChooseDelimiter(std::string_view start) {
  dialect_.delimiter = options_.delimiter.value_or('\t');
  const bool is_csv = options_.format == RecordFormat::kCsv;
  if (options_.delimiter.has_value() || (options_.format.has_value() && !is_csv))
    return std::nullopt;
  const std::string_view candidates = is_csv ? ",;|" : "\t,;|";
  for (const char candidate : candidates) {
    dialect_.delimiter = candidate;
    if (BeginsWithHeading(candidate)) return std::nullopt;
  }
  dialect_.delimiter = '\t';
  if (!is_csv && EveryLineHasTab()) return std::nullopt;
  const std::string likeliest = LikeliestDelimiters(candidates, start);
  dialect_.delimiter = likeliest.empty() ? candidates[0] : likeliest[0];
  if (likeliest.size() < 2 || dialect_.delimiter == '\t') return std::nullopt;
  const std::string one = Quoted(likeliest.substr(0, 1));
  const std::string other = Quoted(likeliest.substr(1, 1));
  return Flaw{0, "the separator may be " + one + " or " + other,
              "--delimiter " + one + " or --delimiter " + other};
}

std::optional<Flaw> InputForm::ChooseDialect(std::string_view start) {
  dialect_.trim = options_.trim.value_or(false);
  if (options_.format == RecordFormat::kTab) {
    dialect_.escapes = dialect_.binary = true;
    dialect_.two_fields = !options_.chooses_columns();
    if (dialect_.two_fields) options_.header = options_.header.value_or(false);
    if (dialect_.delimiter == '\t') return std::nullopt;
    return Flaw{0, "the format tab has a fixed separator", "use --delimiter with --format csv"};
  }
  dialect_.quotes = options_.quotes;
  const bool has_heading = options_.header.value_or(BeginsWithHeading(dialect_.delimiter));
  if (dialect_.delimiter == '\t') {
    const bool is_foreign = has_heading || encoding_is_marked_ || options_.format.has_value() ||
                            options_.chooses_columns() ||
                            (options_.encoding.has_value() && !dialect_.binary);
    return is_foreign ? std::nullopt : ChooseTabDialect(source_, options_, dialect_);
  }
  if (options_.trim.has_value()) return std::nullopt;
  // A heading shows how the table is spaced, because its names are known.
  start = Trimmed(start);
  if (has_heading) start = start.substr(0, start.find_first_of("\r\n"));
  dialect_.trim = UseOf(dialect_.delimiter, start).space_always_follows;
  if (!dialect_.trim || has_heading) return std::nullopt;
  return Flaw{0, "a space follows every separator, and may belong to the value",
              "--trim removes spaces around fields; --no-trim keeps them"};
}

bool InputForm::BeginsWithHeading(char delimiter) const {
  TextReader text(source_);
  TableRow row;
  return RowReader(text, {.delimiter = delimiter, .quotes = options_.quotes, .trim = true})
             .Read(row) &&
         IsHeading(row, options_);
}

bool InputForm::EveryLineHasTab() const {
  TextReader text(source_);
  for (Line line; text.line() <= source_.skip_lines + kSampleLines && text.ReadLine(line);) {
    const size_t tab = line.text.find('\t');
    const bool may_be_quoted = line.text.find('"') < tab && line.text.ends_with('"');
    if (may_be_quoted || (tab == std::string::npos && !Trimmed(line.text).empty())) return false;
  }
  return !text.flaw().has_value();
}

std::unique_ptr<RecordReader> InputForm::NewReader(TextReader& text) const {
  if (json_.has_value()) return std::make_unique<JsonReader>(text, *json_, options_);
  return std::make_unique<TableReader>(text, dialect_, options_);
}

bool InputForm::has_independent_lines() const {
  return json_.has_value() ? json_ == JsonLayout::kLines
                           : dialect_.delimiter == '\t' && !dialect_.quotes;
}

std::string InputForm::Describe() const {
  std::string format = "CSV separated by " + Quoted({&dialect_.delimiter, 1});
  if (dialect_.delimiter == '\t') format = "tab-separated";
  if (json_.has_value()) format = json_ == JsonLayout::kLines ? "JSON lines" : "JSON";
  return format + ", " + source_.encoding;
}

}  // namespace flotilla::cli
