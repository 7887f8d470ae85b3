#include <map>
#include <string>

#include "cli/command_tree.h"
#include "cli/option_kinds.h"

namespace flotilla::cli {

namespace {

using Formats = std::map<std::string, RecordFormat>;

template <typename Format>
void AddFormat(CLI::App& command, Format& format, const Formats& formats, const char* description) {
  command
      .add_option_function<std::string>(
          "--format", [&format, formats](const std::string& name) { format = formats.at(name); },
          description)
      ->check(CLI::IsMember(formats).description(""))
      ->type_name("FORMAT");
}

struct Flag {
  const char* name;
  const char* description;
};

void AddChoice(CLI::App& command, std::optional<bool>& choice, Flag yes, Flag no) {
  command.add_flag_callback(
      yes.name, [&choice] { choice = true; }, yes.description);
  command
      .add_flag_callback(
          no.name, [&choice] { choice = false; }, no.description)
      ->excludes(yes.name);
}

std::optional<char> ParseDelimiter(const std::string& text) {
  if (text == "tab" || text == "\\t") return '\t';
  if (text.size() != 1 || text.find_first_of("\"\r\n") == 0) return std::nullopt;
  return text[0];
}

void AddTableOptions(CLI::App& command, InputOptions& input) {
  const auto malformed = [](const std::string& text) {
    return std::string(ParseDelimiter(text).has_value() ? ""
                                                        : "must be one character, or the word tab");
  };
  command
      .add_option_function<std::string>(
          "--delimiter",
          [&input](const std::string& text) { input.delimiter = ParseDelimiter(text); },
          "The character that separates fields")
      ->check(CLI::Validator(malformed, ""))
      ->type_name("CHAR");
  AddChoice(command, input.header, {"--header", "The first row holds the column names"},
            {"--no-header", "Every row is a record"});
  AddChoice(command, input.trim, {"--trim", "Remove spaces around fields"},
            {"--no-trim", "Keep spaces around fields"});
  command.add_flag_callback(
      "--no-quotes", [&input] { input.quotes = false; }, "Treat quotes as ordinary characters");
}

}  // namespace

void AddImportOptions(CLI::App& command, ImportArguments& arguments) {
  InputOptions& input = arguments.input;
  command.add_option("file", arguments.file, "The file to read (default: standard input)")
      ->type_name("FILE");
  command.add_flag("--dry-run", arguments.dry_run,
                   "Check the input and show its first records; store nothing");
  AddFormat(command, input.format,
            {{"csv", RecordFormat::kCsv},
             {"tsv", RecordFormat::kTsv},
             {"json", RecordFormat::kJson},
             {"jsonl", RecordFormat::kJson},
             {"tab", RecordFormat::kTab}},
            "csv, tsv, json or tab (default: detected from the content)");
  command
      .add_option("--encoding", input.encoding, "Such as windows-1252 or binary (default: Unicode)")
      ->type_name("NAME");
  command
      .add_option("--key-column", input.key_column,
                  "The column of keys, by name or by number from 1")
      ->type_name("COLUMN");
  command
      .add_option("--value-column", input.value_column,
                  "The column of values, by name or by number from 1")
      ->type_name("COLUMN");
  AddTableOptions(command, input);
  AddNumber(command, "--skip-lines", input.skip_lines, "Skip this many lines before the table");
  AddNumber(command, "--skip", input.skip, "Skip this many records, to resume an import");
  AddChoice(command, arguments.whole, {"--whole", "Refuse input that is not a complete export"},
            {"--partial", "Accept an incomplete export"});
  AddNumber(command, "--in-flight", arguments.in_flight, "The number of concurrent writes")
      ->check(CLI::Range(1, 100000).description(""))
      ->default_str(std::to_string(arguments.in_flight));
}

void AddExportOptions(CLI::App& command, ExportArguments& arguments) {
  command.add_option("file", arguments.file, "The file to write (default: standard output)")
      ->type_name("FILE");
  AddFormat(command, arguments.format, {{"json", RecordFormat::kJson}, {"tab", RecordFormat::kTab}},
            "json (the default), or tab, which omits TTLs and collections");
  AddChoice(command, arguments.count,
            {"--count", "Add a record count that import checks (default for json)"},
            {"--no-count", "Omit the record count (default for tab)"});
  command.add_flag("--no-hashes", arguments.only_strings,
                   "Leave out Redis hashes and all other collections");
  AddDatabase(command, arguments.database, "Only this Redis database (default: all)");
  AddRange(command, arguments.range);
  AddPrefix(command, "--prefix", arguments.range);
  AddStale(command, arguments.stale);
  AddSnapshot(command, arguments.snapshot);
  command.footer("With --snapshot the export fails if the output takes nothing for a minute.");
}

}  // namespace flotilla::cli
