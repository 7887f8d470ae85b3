#include "cli/commands/data_commands.h"

#include <ctime>
#include <iomanip>
#include <sstream>
#include <utility>

#include "cli/io/entry_fields.h"
#include "cli/io/input.h"
#include "cli/io/shell_filter.h"

namespace flotilla::cli {

namespace {

ReadOptions ReadOptionsOf(const GetArguments& arguments) {
  ReadOptions options{.snapshot = arguments.snapshot};
  if (arguments.stale) options.level = ReadLevel::kStale;
  return options;
}

// Reports the error and returns nullopt if reading the value from standard input fails.
std::optional<std::string> ValueOf(Context& context, const WriteArguments& arguments) {
  return arguments.value.has_value() ? arguments.value : ReadInput(context, kMaxValueBytes);
}

Row RowOf(const Entry& entry) {
  Row row = {{"key", entry.key, Field::Use::kKey},
             ValueField(entry),
             {"version", entry.version, Field::Use::kDetail},
             {"created_version", entry.created_version, Field::Use::kDetail}};
  AddExpiryAndKind(entry, row);
  return row;
}

// RFC 3339, in UTC.
std::string TimeText(uint64_t unix_ms) {
  const auto seconds = static_cast<std::time_t>(unix_ms / 1000);
  std::tm parts{};
  gmtime_r(&seconds, &parts);
  std::ostringstream text;
  text << std::put_time(&parts, "%FT%T.") << std::setfill('0') << std::setw(3) << unix_ms % 1000
       << 'Z';
  return text.str();
}

Row ExpiryRowOf(const Entry& entry) {
  const std::string when = entry.expire_time_ms == 0 ? "never" : TimeText(entry.expire_time_ms);
  Row row = {{"key", entry.key, Field::Use::kKey}, {"expires", when, Field::Use::kValue}};
  AddExpiryAndKind(entry, row);
  return row;
}

std::string Written(uint64_t version) { return "OK (version " + std::to_string(version) + ")"; }

void PrintVersion(Context& context, const std::string& key, uint64_t version) {
  context.PrintResult({{"key", key, Field::Use::kKey}, {"version", version, Field::Use::kValue}},
                      Written(version));
}

Condition ConditionOn(const std::string& key, const std::optional<Condition>& given) {
  Condition condition = given.value_or(Condition());
  condition.key = key;
  return condition;
}

// These two take the result of a call whose condition has failed.
template <typename Result>
std::string WhyConditionFailed(const std::string& key, const Result& result) {
  constexpr size_t kShownBytesMax = 60;
  const std::string text = "the condition does not hold; " + Quoted(key);
  if (result.version == 0) return text + " does not exist";
  const bool shows_value = result.current.has_value() && result.current->size() <= kShownBytesMax;
  return text + " has version " + std::to_string(result.version) +
         (shows_value ? " and the value " + Quoted(*result.current) : "");
}
template <typename Result>
Field CurrentValueField(const Result& result) {
  Field current{"current", nullptr, Field::Use::kDetail};
  if (result.current.has_value()) current.value = *result.current;
  return current;
}

ExitCode DeleteConditionally(Context& context, KvClient& client, const Condition& condition) {
  const auto result = client.CompareAndDelete(condition);
  if (!result.ok()) return context.ReportWrite("del " + Quoted(condition.key), result.status());
  const uint64_t deleted = result->conditions_held && result->version != 0 ? 1 : 0;
  Row row = {{"deleted", deleted, Field::Use::kValue},
             {"version", result->version, Field::Use::kDetail}};
  if (!result->conditions_held) row.push_back(CurrentValueField(*result));
  context.PrintResult(row, result->conditions_held
                               ? "Deleted " + CountOfKeys(deleted)
                               : "Not deleted: " + WhyConditionFailed(condition.key, *result));
  return deleted > 0 ? kExitOk : kExitNotFound;
}

// A shard gives the same result for a collection as for a word, so only a read tells them apart.
ExitCode ReportFailedIncrement(Context& context, KvClient& client, const std::string& key,
                               const Status& failure) {
  const std::string what = "incr " + Quoted(key);
  if (failure.reason() != reason::kNotANumber) return context.ReportWrite(what, failure);
  const auto get = client.Get(key);
  if (!get.ok() || !get->is_hash) return context.ReportWrite(what, failure);
  return ReportWriteError(
      context.environment().err, what,
      Status({failure.code(), failure.message() + "; the key holds a Redis " + TypeNameOf(*get),
              failure.reason(), failure.outcome()}),
      std::string(get->value_type == ValueType::kHash
                      ? "HINCRBY on the Redis port adds to a field; "
                      : "") +
          "to use the key as a counter, delete it first");
}

}  // namespace

ExitCode RunGet(Context& context, const GetArguments& arguments) {
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  const std::string& key = arguments.keys.front();
  auto get = client->Get(key, ReadOptionsOf(arguments));
  if (!get.ok()) return context.Report("get " + Quoted(key), get.status());
  if (get->is_hash && !arguments.expiry) {
    return ReportError(
        context.environment().err, "get " + Quoted(key),
        Status(StatusCode::kInvalidArgument, Quoted(key) + " holds a Redis " + TypeNameOf(*get)),
        "flotilla export --prefix KEY, or a client of the Redis port, shows its contents");
  }
  Row row = arguments.expiry ? ExpiryRowOf(*get) : RowOf(*get);
  if (arguments.stale) row.push_back({"lag_ms", int64_t{get->lag.count()}, Field::Use::kDetail});
  if (arguments.expiry) {
    const char* const without_ttl =
        get->is_leased ? "No TTL: the key ends with its lease" : "No TTL: the key does not expire";
    context.PrintResult(row, get->expire_time_ms == 0
                                 ? without_ttl
                                 : "Expires at " + TimeText(get->expire_time_ms));
  } else {
    context.MakePrinter().PrintSingle(row);
  }
  return kExitOk;
}

ExitCode RunMultiGet(Context& context, const GetArguments& arguments) {
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  auto got = client->BatchGet(arguments.keys, ReadOptionsOf(arguments));
  if (!got.ok()) {
    return context.Report("mget of " + std::to_string(arguments.keys.size()) + " keys",
                          got.status());
  }
  Printer printer = context.MakePrinter();
  ExitCode code = kExitOk;
  for (size_t i = 0; i < got->entries.size(); ++i) {
    const std::optional<Entry>& entry = got->entries[i];
    if (entry.has_value()) {
      printer.Print(RowOf(*entry));
      continue;
    }
    code = kExitNotFound;
    printer.Print({{"key", arguments.keys.at(i), Field::Use::kKey},
                   {"value", nullptr, Field::Use::kValue},
                   {"version", uint64_t{0}, Field::Use::kDetail},
                   {"created_version", uint64_t{0}, Field::Use::kDetail}});
  }
  return code;
}

ExitCode RunPut(Context& context, const WriteArguments& arguments) {
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  std::optional<std::string> value = ValueOf(context, arguments);
  if (!value.has_value()) return kExitUsage;
  auto put = client->Put(arguments.key, *std::move(value), {.ttl = arguments.ttl});
  if (!put.ok()) return context.ReportWrite("put " + Quoted(arguments.key), put.status());
  PrintVersion(context, arguments.key, put->version);
  return kExitOk;
}

ExitCode RunAppend(Context& context, const WriteArguments& arguments) {
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  std::optional<std::string> value = ValueOf(context, arguments);
  if (!value.has_value()) return kExitUsage;
  auto append = client->Append(arguments.key, *std::move(value));
  if (!append.ok())
    return context.ReportWrite("append to " + Quoted(arguments.key), append.status());
  PrintVersion(context, arguments.key, append->version);
  return kExitOk;
}

ExitCode RunExpire(Context& context, const WriteArguments& arguments) {
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  const std::string what = "expire " + Quoted(arguments.key);
  const auto expire = client->Expire(arguments.key, arguments.ttl);
  if (!expire.ok()) return context.ReportWrite(what, expire.status());
  if (!expire->found) {
    return context.Report(
        what, Status(StatusCode::kNotFound, "there is no such key", reason::kKeyNotFound));
  }
  PrintVersion(context, arguments.key, expire->version);
  return kExitOk;
}

ExitCode RunUpdate(Context& context, const UpdateArguments& arguments) {
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  bool command_failed = false;
  const auto change = [&](const std::optional<Entry>& current) {
    const std::string_view old = current.has_value() ? current->value : std::string_view();
    StatusOr<std::string> value = RunShellFilter(arguments.command, old, kMaxValueBytes);
    // Many filters print nothing for an empty input, and a mistyped key must not look updated.
    if (value.ok() && value->empty() && !current.has_value()) {
      return StatusOr<std::string>(Status(
          StatusCode::kNotFound, "there is no such key, and the command printed no value for it",
          reason::kKeyNotFound));
    }
    command_failed = !value.ok();
    // Most commands end their output with a line feed, which is not meant as part of the value.
    if (value.ok() && value->ends_with('\n') && !old.ends_with('\n')) value->pop_back();
    return value;
  };
  const auto update = client->Update(arguments.key, change, {.ttl = arguments.ttl});
  const std::string what = "update " + Quoted(arguments.key);
  if (command_failed) {
    return ReportWriteError(context.environment().err, what, update.status(),
                            "test the command with flotilla get KEY | COMMAND");
  }
  if (!update.ok()) return context.ReportWrite(what, update.status());
  PrintVersion(context, arguments.key, update->version);
  return kExitOk;
}

ExitCode RunCas(Context& context, const CasArguments& arguments) {
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  const std::string& key = arguments.write.key;
  std::optional<std::string> value = ValueOf(context, arguments.write);
  if (!value.has_value()) return kExitUsage;
  auto cas = client->CompareAndSwap(ConditionOn(key, arguments.condition), *std::move(value),
                                    {.ttl = arguments.write.ttl});
  if (!cas.ok()) return context.ReportWrite("cas " + Quoted(key), cas.status());
  Row row = {{"key", key, Field::Use::kKey},
             {"swapped", cas->swapped, Field::Use::kValue},
             {"version", cas->version, Field::Use::kValue}};
  if (!cas->swapped) row.push_back(CurrentValueField(*cas));
  context.PrintResult(
      row, cas->swapped ? Written(cas->version) : "Not written: " + WhyConditionFailed(key, *cas));
  return cas->swapped ? kExitOk : kExitNotFound;
}

ExitCode RunIncrement(Context& context, const IncrementArguments& arguments) {
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  auto increment = client->Increment(arguments.key, arguments.delta);
  if (!increment.ok())
    return ReportFailedIncrement(context, *client, arguments.key, increment.status());
  context.PrintResult({{"key", arguments.key, Field::Use::kKey},
                       {"value", increment->value, Field::Use::kValue},
                       {"version", increment->version, Field::Use::kDetail}},
                      "OK (value " + std::to_string(increment->value) + ", version " +
                          std::to_string(increment->version) + ")");
  return kExitOk;
}

ExitCode RunDelete(Context& context, const DeleteArguments& arguments) {
  const KeyRange& range = arguments.range;
  // An empty range can be an accident, as in `--prefix "$UNSET"`.
  if (!arguments.key.has_value() && range.from.empty() && range.to.empty() && !arguments.all) {
    return ReportUsageError(context.environment().err,
                            "an empty prefix or range would delete every key",
                            "flotilla del --all, if you mean to delete every key");
  }
  if (arguments.condition.has_value() && !arguments.key.has_value()) {
    return ReportUsageError(context.environment().err,
                            "a condition applies to one key, not to a range",
                            "flotilla del KEY --if-value VALUE");
  }
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  if (arguments.key.has_value() && arguments.condition.has_value()) {
    return DeleteConditionally(context, *client, ConditionOn(*arguments.key, arguments.condition));
  }
  uint64_t deleted = 0;
  if (arguments.key.has_value()) {
    auto result = client->Delete(*arguments.key);
    if (!result.ok()) return context.ReportWrite("del " + Quoted(*arguments.key), result.status());
    deleted = result->found ? 1 : 0;
  } else {
    auto result = client->DeleteRange(range);
    if (!result.ok()) {
      return context.ReportWrite("del from " + Quoted(range.from), result.status());
    }
    deleted = result->deleted;
  }
  context.PrintResult({{"deleted", deleted, Field::Use::kValue}},
                      "Deleted " + CountOfKeys(deleted));
  return deleted > 0 ? kExitOk : kExitNotFound;
}

}  // namespace flotilla::cli
