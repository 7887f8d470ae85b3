// The kinds of options that several commands take.
#ifndef FLOTILLA_CLI_OPTION_KINDS_H_
#define FLOTILLA_CLI_OPTION_KINDS_H_

#include <chrono>
#include <functional>
#include <limits>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/decimal.h"
#include "cli/io/duration_text.h"
#include "flotilla/types.h"
#include "kv/commands/limits.h"
#include <CLI/CLI.hpp>

namespace flotilla::cli {

inline CLI::Option* AddDuration(CLI::App& app, const std::string& name,
                                std::function<void(std::chrono::milliseconds)> set,
                                const std::string& description) {
  const auto malformed = [](const std::string& text) {
    return ParseDuration(text).has_value()
               ? ""
               : "\"" + text + "\" is not a duration such as 250ms or 5s";
  };
  return app
      .add_option_function<std::string>(
          name, [set = std::move(set)](const std::string& text) { set(*ParseDuration(text)); },
          description)
      ->check(CLI::Validator(malformed, ""))
      ->type_name("TIME");
}

inline void AddTtl(CLI::App& command, std::chrono::milliseconds& ttl,
                   const char* description =
                       "Expire the key after this time, such as 30s or 7d (default: no TTL)") {
  const auto malformed = [](const std::string& text) {
    return ParseTtl(text).has_value() ? "" : "\"" + text + "\" " + kMalformedTtl;
  };
  command
      .add_option_function<std::string>(
          "--ttl", [&ttl](const std::string& text) { ttl = *ParseTtl(text); }, description)
      ->check(CLI::Validator(malformed, ""))
      ->type_name("TIME");
}

template <typename Number>
struct NumberRange {
  Number min = std::numeric_limits<Number>::min();
  Number max = std::numeric_limits<Number>::max();
};

// CLI11's own numbers saturate and wrap, and take "010" for 8.
template <typename Number>
CLI::Option* AddNumber(CLI::App& app, const std::string& name, std::function<void(Number)> set,
                       const std::string& description, NumberRange<Number> range = {}) {
  const auto malformed = [range](const std::string& text) {
    const std::optional<Number> number = ParseNumber<Number>(text);
    return number.has_value() && *number >= range.min && *number <= range.max
               ? ""
               : "\"" + text + "\" is not a decimal number from " + std::to_string(range.min) +
                     " to " + std::to_string(range.max);
  };
  const auto take = [set = std::move(set)](const CLI::results_t& texts) {
    const std::optional<Number> number = ParseNumber<Number>(texts.front());
    if (number.has_value()) set(*number);
    return number.has_value();
  };
  return app.add_option(name, take, description)
      ->check(CLI::Validator(malformed, ""))
      ->type_name("N");
}

template <typename Number>
CLI::Option* AddNumber(CLI::App& app, const std::string& name, Number& number,
                       const std::string& description, NumberRange<Number> range = {}) {
  return AddNumber<Number>(
      app, name, [&number](Number value) { number = value; }, description, range);
}

inline CLI::Option* AddSize(CLI::App& command, const std::string& name,
                            std::optional<uint64_t>& bytes, const std::string& description) {
  return command.add_option(name, bytes, description)
      ->transform(CLI::AsSizeValue(/*kb_is_1000=*/true).description(""))
      ->transform(CLI::Validator(
          [](const std::string& text) {
            return text.find('-') == std::string::npos ? "" : text + " is negative";
          },
          ""))
      ->type_name("SIZE");
}

inline void AddNode(CLI::App& command, const char* name, uint64_t& node, const char* description) {
  AddNumber(command, name, node, description, {.min = 1})->required();
}

inline CLI::Option* AddDatabase(CLI::App& command, std::optional<uint32_t>& database,
                                const std::string& description) {
  return AddNumber<uint32_t>(command, "--database",
                             [&database](uint32_t number) { database = number; }, description,
                             {.max = kv::kDatabaseCount - 1});
}

inline void AddKey(CLI::App& command, std::string& key) {
  command.add_option("key", key, "The key")->required()->type_name("KEY");
}

// With an ordinary list option, CLI11 would read "[a,b]" as two words and "{}" as none. An option
// that expects more values than it gets takes each one literally.
inline CLI::Option* AddWords(CLI::App& command, const char* name, std::vector<std::string>& words,
                             const char* description) {
  constexpr int kNeverEnough = 1 << 20;
  // CLI11 2.4 appends "%%" to what it passes here, if that is only "{}".
  const auto set_words = [&command, name, &words](const CLI::results_t&) {
    words = command.get_option(name)->results();
    return true;
  };
  return command.add_option(name, set_words, description)
      ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll)
      ->expected(kNeverEnough, -1);
}

inline void AddValue(CLI::App& command, std::optional<std::string>& value) {
  command.add_option("value", value, "The value (default: standard input)")->type_name("VALUE");
}

inline void AddRange(CLI::App& command, KeyRange& range) {
  command.add_option("--from", range.from, "Start at this key")->type_name("KEY");
  command.add_option("--to", range.to, "Stop before this key")->type_name("KEY");
}

inline CLI::Option* AddPrefix(CLI::App& command, const char* name, KeyRange& range) {
  return command
      .add_option_function<std::string>(
          name, [&range](const std::string& prefix) { range = KeyRange::Prefix(prefix); },
          "Only keys that begin with this prefix")
      ->type_name("PREFIX")
      ->excludes("--from")
      ->excludes("--to");
}

// Makes the group require a key, a prefix or a range. Returns the key's option.
inline CLI::Option* AddKeyOrRange(CLI::Option_group& group, std::optional<std::string>& key,
                                  KeyRange& range) {
  group.require_option(1, 2);
  CLI::Option* option = group.add_option("key", key, "The key")->type_name("KEY");
  AddRange(group, range);
  AddPrefix(group, "--prefix", range)->excludes(option);
  return option->excludes("--from")->excludes("--to");
}

inline constexpr const char* kStaleDescription =
    "Read from any replica, even without a majority; the result may be out of date";

inline void AddStale(CLI::App& command, bool& stale) {
  command.add_flag("--stale", stale, kStaleDescription);
}

// Add it after --stale.
inline void AddSnapshot(CLI::App& command, bool& snapshot) {
  command.add_flag("--snapshot", snapshot, "Read all keys as they were at one moment")
      ->excludes("--stale");
}

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_OPTION_KINDS_H_
