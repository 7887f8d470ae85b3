#include "cli/commands/data_commands.h"

#include <ctime>
#include <iomanip>
#include <sstream>
#include <utility>

#include "cli/io/entry_fields.h"
#include "cli/io/input.h"

namespace flotilla::cli {

namespace {

ReadOptions ReadOptionsOf(bool stale) {
  ReadOptions options;
  if (stale) options.level = ReadLevel::kStale;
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

std::string NotSwapped(const std::string& key, const CasResult& result) {
  constexpr size_t kShownBytesMax = 60;
  const std::string text = "Not written: the condition does not hold; " + Quoted(key);
  if (result.version == 0) return text + " does not exist";
  const bool shows_value = result.current.has_value() && result.current->size() <= kShownBytesMax;
  return text + " has version " + std::to_string(result.version) +
         (shows_value ? " and the value " + Quoted(*result.current) : "");
}

}  // namespace

ExitCode RunGet(Context& context, const GetArguments& arguments) {
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  const std::string& key = arguments.keys.front();
  auto get = client->Get(key, ReadOptionsOf(arguments.stale));
  if (!get.ok()) return context.Report("get " + Quoted(key), get.status());
  if (get->is_hash && !arguments.expiry) {
    return ReportUsageError(context.environment().err, Quoted(key) + " holds a Redis hash",
                            "HGETALL on the Redis port shows its fields");
  }
  Row row = arguments.expiry ? ExpiryRowOf(*get) : RowOf(*get);
  if (arguments.stale) row.push_back({"lag_ms", int64_t{get->lag.count()}, Field::Use::kDetail});
  if (arguments.expiry) {
    context.PrintResult(row, get->expire_time_ms == 0
                                 ? "No TTL: the key does not expire"
                                 : "Expires at " + TimeText(get->expire_time_ms));
  } else {
    context.MakePrinter().PrintSingle(row);
  }
  return kExitOk;
}

ExitCode RunMultiGet(Context& context, const GetArguments& arguments) {
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  auto got = client->BatchGet(arguments.keys, ReadOptionsOf(arguments.stale));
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

ExitCode RunCas(Context& context, const CasArguments& arguments) {
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  const std::string& key = arguments.write.key;
  std::optional<std::string> value = ValueOf(context, arguments.write);
  if (!value.has_value()) return kExitUsage;
  auto cas =
      client->CompareAndSwap(arguments.condition, *std::move(value), {.ttl = arguments.write.ttl});
  if (!cas.ok()) return context.ReportWrite("cas " + Quoted(key), cas.status());
  Row row = {{"key", key, Field::Use::kKey},
             {"swapped", cas->swapped, Field::Use::kValue},
             {"version", cas->version, Field::Use::kValue}};
  if (!cas->swapped) {
    Field current{"current", nullptr, Field::Use::kDetail};
    if (cas->current.has_value()) current.value = *cas->current;
    row.push_back(std::move(current));
  }
  context.PrintResult(row, cas->swapped ? Written(cas->version) : NotSwapped(key, *cas));
  return cas->swapped ? kExitOk : kExitNotFound;
}

ExitCode RunIncrement(Context& context, const IncrementArguments& arguments) {
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  auto increment = client->Increment(arguments.key, arguments.delta);
  if (!increment.ok())
    return context.ReportWrite("incr " + Quoted(arguments.key), increment.status());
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
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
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
