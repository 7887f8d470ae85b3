#include "cli/commands/txn_command.h"

#include <initializer_list>
#include <set>
#include <utility>
#include <vector>

#include "cli/io/duration_text.h"
#include "cli/io/input.h"
#include "cli/io/json_values.h"
#include "cli/io/text_decoder.h"
#include <nlohmann/json.hpp>

namespace flotilla::cli {

namespace {

using nlohmann::json;

// Several times what the largest valid transaction needs.
constexpr JsonLimits kTransactionLimits{.depth = 16, .values = 10'000};

Status Malformed(std::string why) {
  return Status(StatusCode::kInvalidArgument, std::move(why), reason::kInvalidRequest);
}

// The library would keep only the last of two fields with one name, and so drop a condition.
Status ParseJson(const std::string& text, json& parsed) {
  Status status = CheckJsonLimits(text, kTransactionLimits);
  if (!status.ok()) return status;
  std::vector<std::set<std::string>> names(kTransactionLimits.depth + 1);  // by depth
  const auto watch = [&](int depth, json::parse_event_t event, const json& token) {
    if (!status.ok()) return true;
    if (event == json::parse_event_t::object_start) names[depth + 1].clear();
    if (event == json::parse_event_t::key &&
        !names[depth].insert(token.get<std::string>()).second) {
      status = Malformed("the field " + token.dump() + " is given twice");
    }
    return true;
  };
  try {
    parsed = json::parse(text, watch);
  } catch (const json::exception& error) {
    const std::string what = error.what();
    return Malformed("the transaction is not JSON:" + what.substr(what.find(']') + 1, 200));
  }
  return status;
}

Status CheckFields(const json& object, std::initializer_list<const char*> known) {
  if (!object.is_object()) return Malformed("expected an object, not " + object.dump());
  for (const auto& [name, value] : object.items()) {
    bool found = false;
    for (const char* field : known) found = found || name == field;
    if (!found) return Malformed("unknown field \"" + name + "\"");
  }
  return Status();
}

StatusOr<Condition> ParseCondition(const json& object) {
  if (Status bad = CheckFields(object, {"key", "absent", "exists", "version", "value"});
      !bad.ok()) {
    return bad;
  }
  auto key = BytesField(object, "key");
  if (!key.ok()) return key.status();
  if (object.size() != 2) {
    return Malformed("a condition has a key and one of absent, exists, version, value");
  }
  const auto is_true = [&](const char* name) {
    return object.contains(name) && object[name].is_boolean() && object[name].get<bool>();
  };
  if (is_true("absent")) return Condition::Absent(*std::move(key));
  if (is_true("exists")) return Condition::Exists(*std::move(key));
  if (object.contains("version") && object["version"].is_number_unsigned()) {
    return Condition::VersionIs(*std::move(key), object["version"].get<uint64_t>());
  }
  if (object.contains("value")) {
    auto value = BytesField(object, "value");
    if (!value.ok()) return value.status();
    return Condition::ValueIs(*std::move(key), *std::move(value));
  }
  return Malformed("absent and exists are true, version is a number from 0");
}

StatusOr<std::chrono::milliseconds> TtlOfWrite(const json& write) {
  const auto found = write.find("ttl");
  if (found == write.end()) return std::chrono::milliseconds(0);
  if (!write.contains("put")) return Malformed(R"(only a put takes a "ttl")");
  const auto ttl = found->is_string() ? ParseTtl(found->get<std::string>()) : std::nullopt;
  if (!ttl.has_value()) return Malformed("the ttl " + found->dump() + " " + kMalformedTtl);
  return *ttl;
}

StatusOr<Mutation> ParseMutation(const json& object) {
  if (Status bad =
          CheckFields(object, {"put", "delete", "increment", "append", "value", "by", "ttl"});
      !bad.ok()) {
    return bad;
  }
  const int verbs = static_cast<int>(object.contains("put")) + object.contains("delete") +
                    object.contains("increment") + object.contains("append");
  if (verbs != 1) return Malformed("a write has one of put, delete, increment, append");
  const auto ttl = TtlOfWrite(object);
  if (!ttl.ok()) return ttl.status();
  if (object.contains("delete")) {
    auto key = BytesField(object, "delete");
    return key.ok() ? StatusOr<Mutation>(Mutation::Delete(*std::move(key))) : key.status();
  }
  if (object.contains("increment")) {
    if (object.contains("value")) return Malformed(R"(the amount of an increment is "by")");
    auto key = BytesField(object, "increment");
    if (!key.ok()) return key.status();
    auto by = IntegerField(object, "by", 1);
    return by.ok() ? StatusOr<Mutation>(Mutation::Increment(*std::move(key), *by)) : by.status();
  }
  const bool is_put = object.contains("put");
  auto key = BytesField(object, is_put ? "put" : "append");
  if (!key.ok()) return key.status();
  auto value = BytesField(object, "value");
  if (!value.ok()) return value.status();
  return is_put ? Mutation::Put(*std::move(key), *std::move(value), *ttl)
                : Mutation::Append(*std::move(key), *std::move(value));
}

template <typename T>
Status ParseList(const json& object, const char* name, StatusOr<T> (*parse)(const json&),
                 std::vector<T>& into) {
  const auto found = object.find(name);
  if (found == object.end()) return Status();
  if (!found->is_array()) return Malformed("\"" + std::string(name) + "\" is not a list");
  for (const json& element : *found) {
    StatusOr<T> parsed = parse(element);
    if (!parsed.ok()) return parsed.status();
    into.push_back(*std::move(parsed));
  }
  return Status();
}

void PrintResults(Context& context, const TxnResult& result) {
  if (!context.WantsJson()) {
    context.PrintResult({{"conditions_held", result.conditions_held, Field::Use::kValue}},
                        result.conditions_held ? R"(OK: the "then" branch was applied)"
                        : result.results.empty()
                            ? "Not written: a condition does not hold"
                            : R"(A condition does not hold; the "else" branch was applied)");
    return;
  }
  json results = json::array();
  for (const MutationResult& one : result.results) {
    results.push_back(
        {{"version", one.version}, {"number", one.number}, {"not_found", one.not_found}});
  }
  const json whole = {{"conditions_held", result.conditions_held}, {"results", results}};
  context.environment().out << whole.dump() << "\n";
}

}  // namespace

StatusOr<Transaction> ParseTransaction(std::string_view text) {
  const std::optional<std::string> decoded = DecodeText(text);
  if (!decoded.has_value()) return Malformed("the transaction is neither UTF-8 nor UTF-16");
  json object;
  if (Status bad = ParseJson(*decoded, object); !bad.ok()) return bad;
  if (Status bad = CheckFields(object, {"if", "then", "else"}); !bad.ok()) return bad;
  Transaction transaction;
  Status bad = ParseList<Condition>(object, "if", ParseCondition, transaction.conditions);
  if (bad.ok()) bad = ParseList<Mutation>(object, "then", ParseMutation, transaction.then);
  if (bad.ok()) bad = ParseList<Mutation>(object, "else", ParseMutation, transaction.otherwise);
  if (!bad.ok()) return bad;
  return transaction;
}

ExitCode RunTxn(Context& context, const TxnArguments& arguments) {
  const std::optional<std::string> text =
      arguments.json.has_value() ? arguments.json : ReadInput(context, kMaxTransactionBytes);
  if (!text.has_value()) return kExitUsage;
  StatusOr<Transaction> transaction = ParseTransaction(*text);
  if (!transaction.ok()) return context.Report("txn", transaction.status());
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  auto result = client->Txn(*std::move(transaction));
  if (!result.ok()) return context.ReportWrite("txn", result.status());
  PrintResults(context, *result);
  return result->conditions_held ? kExitOk : kExitNotFound;
}

}  // namespace flotilla::cli
