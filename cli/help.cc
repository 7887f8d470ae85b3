#include "cli/help.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "cli/command_tree.h"
#include "cli/examples.h"

namespace flotilla::cli {

namespace {

constexpr size_t kPageColumns = 80;
constexpr size_t kMarkdownColumns = 100;
constexpr size_t kDescriptionColumn = 24;

constexpr const char* kExitCodes =
    "Exit codes: 0 success, 1 other error, 2 usage error, 3 not found or condition failed, "
    "4 unavailable, 5 access denied, 6 outcome of a write unknown, 7 lock or lease lost, "
    "8 history of a watch gone.";

constexpr const char* kReferenceHead = R"(# CLI reference

This page lists every command and option of `flotilla`. [The command line](cli.md) is the guide, and
explains the output formats and exit codes. `flotilla help COMMAND` shows the same text in a
terminal.

The page is generated. After you change a command, run `make build` and then:

```sh
build/release/bin/flotilla help --markdown > docs/cli-reference.md
```
)";

struct HelpEntry {
  std::string name;
  std::string text;
};

struct HelpSection {
  std::string title;
  std::vector<HelpEntry> entries;
};

void AddHelpEntry(std::vector<HelpSection>& sections, const std::string& title, HelpEntry entry) {
  auto section = std::ranges::find(sections, title, &HelpSection::title);
  if (section == sections.end()) section = sections.insert(section, {title, {}});
  section->entries.push_back(std::move(entry));
}

// Fills lines that begin at column `indent`. The caller has indented the first one.
std::string Wrapped(const std::string& text, size_t indent, size_t columns) {
  const std::vector<std::string> words = absl::StrSplit(text, absl::ByAnyChar(" \n"));
  std::string lines;
  size_t column = indent;
  for (const std::string& word : words) {
    if (word.empty()) continue;
    if (column > indent) {
      const bool fits = column + 1 + word.size() <= columns;
      lines += fits ? " " : "\n" + std::string(indent, ' ');
      column = fits ? column + 1 : indent;
    }
    lines += word;
    column += word.size();
  }
  return lines + "\n";
}

// A number is shown by its meaning, as in "SHARD", and any other argument by its type.
std::string PlaceholderOf(const CLI::Option& argument) {
  const std::string type = argument.get_type_name();
  const std::string name =
      type == "N" ? absl::AsciiStrToUpper(argument.get_name(/*positional=*/true)) : type;
  return argument.get_expected_max() > 1 ? name + "..." : name;
}

HelpEntry EntryOf(const CLI::Option& option) {
  HelpEntry entry{option.get_name(/*positional=*/false, /*all_options=*/true),
                  option.get_description()};
  if (option.get_items_expected_max() > 0) {
    entry.name += " " + option.get_type_name() + (option.get_allow_extra_args() ? "..." : "");
    if (!option.get_default_str().empty())
      entry.text += " (default: " + option.get_default_str() + ")";
  }
  if (!option.get_envname().empty()) entry.text += " [" + option.get_envname() + "]";
  std::set<std::string> needed;
  for (const CLI::Option* other : option.get_needs()) needed.insert(other->get_name());
  if (!needed.empty()) entry.text += " (requires " + absl::StrJoin(needed, ", ") + ")";
  return entry;
}

std::vector<HelpSection> CommandSections(const CLI::App& command) {
  std::vector<HelpSection> sections;
  for (const CLI::App* each : SubcommandsOf(command)) {
    AddHelpEntry(sections, each->get_group(), {each->get_name(), each->get_description()});
  }
  return sections;
}

std::vector<HelpSection> OptionSections(const CLI::App& command) {
  std::vector<HelpSection> sections;
  for (const CLI::Option* option : OptionsOf(command)) {
    if (!option->get_positional()) continue;
    AddHelpEntry(sections, "Arguments", {PlaceholderOf(*option), option->get_description()});
  }
  for (const CLI::App* group : OptionGroupsOf(command)) {
    const std::string rule = group->get_description();
    const std::string title = group->get_group() + (rule.empty() ? "" : " (" + rule + ")");
    for (const CLI::Option* option : OptionsOf(*group)) {
      if (option->nonpositional()) AddHelpEntry(sections, title, EntryOf(*option));
    }
  }
  for (const CLI::Option* option : command.get_options()) {
    if (!option->nonpositional() || option->get_group().empty()) continue;
    const bool is_global = command.get_parent() == nullptr && option->get_group() == "Options";
    AddHelpEntry(sections, is_global ? "Global options" : option->get_group(), EntryOf(*option));
  }
  return sections;
}

std::string UsageOf(const CLI::App& command) {
  std::string usage = InvocationOf(command) + " [OPTIONS]";
  for (const CLI::Option* option : OptionsOf(command)) {
    if (!option->get_positional()) continue;
    const std::string name = PlaceholderOf(*option);
    usage += option->get_required() ? " " + name : " [" + name + "]";
  }
  return SubcommandsOf(command).empty() ? usage : usage + " SUBCOMMAND";
}

std::vector<Example> ExamplesOf(const CLI::App& command) {
  std::vector<Example> examples = AllExamples();
  const std::string path = PathOf(command);
  std::erase_if(examples, [&path](const Example& example) { return example.path != path; });
  if (!examples.empty()) return examples;
  for (const CLI::App* each : SubcommandsOf(command)) {
    const std::vector<Example> below = ExamplesOf(*each);
    if (!below.empty()) examples.push_back({below.front().path, below.front().line});
  }
  return examples;
}

std::string ExampleLines(const CLI::App& command, const std::string& indent) {
  std::string text;
  for (const Example& example : ExamplesOf(command)) {
    if (!example.comment.empty()) text += indent + "# " + std::string(example.comment) + "\n";
    text += indent + absl::StrReplaceAll(std::string(example.line), {{"\n", "\n" + indent}}) + "\n";
  }
  return text;
}

std::string SectionsAsText(const std::vector<HelpSection>& sections) {
  std::string text;
  for (const HelpSection& section : sections) {
    text += "\n" + section.title + ":\n";
    for (const HelpEntry& entry : section.entries) {
      const size_t used = 2 + entry.name.size();
      text += "  " + entry.name;
      text += used + 2 <= kDescriptionColumn ? std::string(kDescriptionColumn - used, ' ')
                                             : "\n" + std::string(kDescriptionColumn, ' ');
      text += Wrapped(entry.text, kDescriptionColumn, kPageColumns);
    }
  }
  return text;
}

std::string AsMarkdown(const std::string& text) {
  return absl::StrReplaceAll(text, {{"|", "\\|"}, {"<", "\\<"}, {"*", "\\*"}});
}

// The options that nearly all commands have are mentioned once, with the global options.
std::string OptionTables(const CLI::App& command) {
  std::vector<HelpSection> tables;
  for (const HelpSection& section : OptionSections(command)) {
    const bool is_ordinary = section.title == "Arguments" || section.title == "Options";
    for (const HelpEntry& entry : section.entries) {
      const bool is_common = entry.name == "-h,--help" || entry.name == "--json";
      if (is_common && command.get_parent() != nullptr) continue;
      AddHelpEntry(tables, is_ordinary ? "Argument or option" : section.title, entry);
    }
  }
  std::string text;
  for (const HelpSection& table : tables) {
    text += "\n| " + table.title + " | Description |\n|---|---|\n";
    for (const HelpEntry& entry : table.entries) {
      text += "| `" + entry.name + "` | " + AsMarkdown(entry.text) + " |\n";
    }
  }
  return text;
}

void AddToReference(const CLI::App& command, std::string& links, std::string& text) {
  const std::vector<const CLI::App*> subcommands = SubcommandsOf(command);
  for (const CLI::App* each : subcommands) AddToReference(*each, links, text);
  if (!subcommands.empty()) return;
  const std::string path = PathOf(command);
  links += links.empty() ? "[" : ", [";
  links += path + "](#" + absl::StrReplaceAll(path, {{" ", "-"}}) + ")";
  text += "\n### " + path + "\n\n";
  text += Wrapped("`" + UsageOf(command) +
                      "`: " + AsMarkdown(command.get_description() + ". " + command.get_footer()),
                  0, kMarkdownColumns);
  text += OptionTables(command) + "\n```sh\n" + ExampleLines(command, "") + "```\n";
}

}  // namespace

std::string HelpPage(const CLI::App& command) {
  std::string page = Wrapped(command.get_description() + ".", 0, kPageColumns);
  page += "\nUsage: " + UsageOf(command) + "\n";
  if (!command.get_footer().empty()) page += "\n" + Wrapped(command.get_footer(), 0, kPageColumns);
  page += SectionsAsText(CommandSections(command)) + SectionsAsText(OptionSections(command));
  page += "\nExamples:\n" + ExampleLines(command, "  ") + "\n";
  if (command.get_parent() == nullptr) return page + Wrapped(kExitCodes, 0, kPageColumns);
  return page + "See flotilla --help for the global options and the exit codes.\n";
}

std::string MarkdownReference(const CLI::App& root) {
  std::string index = "\n| Group | Commands |\n|---|---|\n";
  std::string commands;
  for (const HelpSection& group : CommandSections(root)) {
    std::string links;
    commands += "\n## " + group.title + "\n";
    for (const HelpEntry& entry : group.entries) {
      AddToReference(*FindSubcommand(root, entry.name), links, commands);
    }
    index += "| " + group.title + " | " + links + " |\n";
  }
  return kReferenceHead + index +
         "\n## Global options\n\n"
         "These options may stand before or after the command. A name in brackets is the "
         "environment\nvariable that sets the option. Every command except `import`, `export` and "
         "`help` also accepts\n`--json`, which is short for `-o json`.\n" +
         OptionTables(root) + commands;
}

}  // namespace flotilla::cli
