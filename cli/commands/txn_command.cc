#include "cli/commands/txn_command.h"

#include <algorithm>
#include <initializer_list>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "cli/commands/conditions.h"
#include "cli/io/duration_text.h"
#include "cli/io/entry_fields.h"
#include "cli/io/input.h"
#include "cli/io/json_values.h"
#include "cli/io/text_decoder.h"
#include "cli/io/text_encoding.h"
#include <nlohmann/json.hpp>

namespace flotilla::cli {

namespace {

using nlohmann::json;

// About twice what the largest valid transaction needs.
constexpr JsonLimits kTransactionLimits{.depth = 16, .values = 100'000};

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
    if (found) continue;
    return Malformed("unknown field \"" + name + "\"; the fields here are \"" +
                     absl::StrJoin(known, R"(", ")") + "\"");
  }
  return Status();
}

// Equality keeps its own kinds of conditions, which clusters of every version know.
StatusOr<Condition> ParseOperand(const json& object, std::string key, Relation relation) {
  const bool is_equality = relation == Relation::kEqual;
  if (object.contains("value")) {
    auto value = BytesField(object, "value");
    if (!value.ok()) return value.status();
    return is_equality ? Condition::ValueIs(std::move(key), *std::move(value))
                       : Condition::Value(std::move(key), relation, *std::move(value));
  }
  if (object.contains("number")) {
    const auto number = IntegerField(object, "number", 0);
    if (!number.ok()) return number.status();
    return Condition::Number(std::move(key), relation, *number);
  }
  if (!object.contains("version") || !object["version"].is_number_unsigned()) {
    return Malformed(R"("absent" and "exists" must be true and take no "op", )"
                     R"(and "version" must be a number from 0)");
  }
  const auto version = object["version"].get<uint64_t>();
  return is_equality ? Condition::VersionIs(std::move(key), version)
                     : Condition::Version(std::move(key), relation, version);
}

StatusOr<Condition> ParseRangeCount(const json& object) {
  const Status fields = CheckFields(object, {"range_count", "prefix", "from", "to"});
  if (!fields.ok()) return fields;
  const bool has_prefix = object.contains("prefix");
  if (!object["range_count"].is_number_unsigned() ||
      has_prefix == (object.contains("from") || object.contains("to"))) {
    return Malformed(
        R"("range_count" must be a number from 0, with either a "prefix" or "from" and "to")");
  }
  const auto bound = [&object](const char* name) {
    return object.contains(name) ? BytesField(object, name) : std::string();
  };
  const StatusOr<std::string> from = bound(has_prefix ? "prefix" : "from");
  if (!from.ok()) return from.status();
  const StatusOr<std::string> to = bound("to");
  if (!to.ok()) return to.status();
  return Condition::RangeCount(has_prefix ? KeyRange::Prefix(*from) : KeyRange{*from, *to},
                               object["range_count"].get<uint64_t>());
}

StatusOr<Condition> ParseCondition(const json& object) {
  if (object.contains("range_count")) return ParseRangeCount(object);
  const Status fields = CheckFields(
      object, {"key", "absent", "exists", "created_version", "version", "value", "number", "op"});
  if (!fields.ok()) return fields;
  auto key = BytesField(object, "key");
  if (!key.ok()) return key.status();
  if (object.size() != 2 + object.count("op")) {
    return Malformed(
        "a condition has a key and one of absent, exists, created_version, version, value, number");
  }
  if (const auto token = object.find("created_version"); token != object.end()) {
    if (!token->is_number_unsigned() || *token == 0 || object.contains("op")) {
      return Malformed(R"("created_version" must be a number from 1, and takes no "op")");
    }
    return Condition::CreatedVersionIs(*std::move(key), token->get<uint64_t>());
  }
  if (object.contains("op")) {
    const json& sign = object["op"];
    const auto relation = ParseRelation(sign.is_string() ? sign.get<std::string>() : "");
    if (!relation.has_value()) return Malformed(std::string("\"op\" must be ") + kRelationSigns);
    return ParseOperand(object, *std::move(key), *relation);
  }
  const auto is_true = [&](const char* name) {
    return object.contains(name) && object[name].is_boolean() && object[name].get<bool>();
  };
  if (is_true("absent")) return Condition::Absent(*std::move(key));
  if (is_true("exists")) return Condition::Exists(*std::move(key));
  return ParseOperand(object, *std::move(key), Relation::kEqual);
}

// Sets the TTL of a put or an expire. A put that keeps the TTL is an operation of its own.
Status ParseTtlInto(const json& object, Mutation& mutation) {
  const bool is_put = mutation.kind == Mutation::Kind::kPut;
  const bool is_expire = mutation.kind == Mutation::Kind::kExpire;
  const auto found = object.find("ttl");
  if (found == object.end()) {
    return is_expire ? Malformed(R"(an expire needs a "ttl", such as "30s" or "never")") : Status();
  }
  if (!is_put && !is_expire) return Malformed(R"(only a put or an expire takes a "ttl")");
  const std::string text = found->is_string() ? found->get<std::string>() : "";
  if (is_put && text == "keep") {
    mutation.kind = Mutation::Kind::kSetValue;
  } else if (const auto ttl = ParseTtl(text)) {
    mutation.ttl = *ttl;
  } else if (!is_expire || text != "never") {
    return Malformed("the ttl " + found->dump() + " " + kMalformedTtl);
  }
  return Status();
}

StatusOr<Mutation> ParseMutation(const json& object) {
  using enum Mutation::Kind;
  constexpr std::pair<const char*, Mutation::Kind> kVerbs[] = {
      {"put", kPut},       {"delete", kDelete}, {"increment", kIncrement},
      {"append", kAppend}, {"get", kGet},       {"expire", kExpire}};
  const Status fields = CheckFields(
      object, {"put", "delete", "increment", "append", "get", "expire", "value", "by", "ttl"});
  if (!fields.ok()) return fields;
  const auto is_given = [&object](const auto& verb) { return object.contains(verb.first); };
  if (std::ranges::count_if(kVerbs, is_given) != 1) {
    return Malformed("an operation has one of put, delete, increment, append, get, expire");
  }
  const auto& [verb, kind] = *std::ranges::find_if(kVerbs, is_given);
  auto key = BytesField(object, verb);
  if (!key.ok()) return key.status();
  Mutation mutation{.kind = kind, .key = *std::move(key)};
  if (Status bad = ParseTtlInto(object, mutation); !bad.ok()) return bad;
  if (kind == kPut || kind == kAppend) {
    auto value = BytesField(object, "value");
    if (!value.ok()) return value.status();
    mutation.value = *std::move(value);
  } else if (kind == kIncrement) {
    if (object.contains("value")) return Malformed(R"(the amount of an increment is "by")");
    const auto by = IntegerField(object, "by", 1);
    if (!by.ok()) return by.status();
    mutation.delta = *by;
  } else if (kind != kDelete && (object.contains("value") || object.contains("by"))) {
    return Malformed(R"(a get or an expire takes no "value" or "by")");
  }
  return mutation;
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

// Nodes call the second branch by its name in the API.
Status WithElseForOtherwise(const Status& error) {
  return Status({error.code(), absl::StrReplaceAll(error.message(), {{"`otherwise`", R"("else")"}}),
                 error.reason(), error.outcome(), error.retry_after(), error.details()});
}

// `ran` is the branch that the results belong to.
void PrintAsJson(Context& context, const std::vector<Mutation>& ran, const TxnResult& result) {
  json results = json::array();
  for (const MutationResult& one : result.results) {
    json shown = {{"version", one.version}, {"number", one.number}, {"not_found", one.not_found}};
    const Mutation& asked = ran.at(results.size());
    if (asked.kind == Mutation::Kind::kGet) {
      const Entry entry = one.entry.value_or(Entry());
      shown["key"] = json::parse(ToJson(asked.key));
      shown["value"] = one.not_found || entry.is_hash ? json() : json::parse(ToJson(entry.value));
      if (entry.expire_time_ms != 0) shown["expire_time_ms"] = entry.expire_time_ms;
      if (entry.is_hash) {
        shown["is_hash"] = true;
        shown["value_type"] = TypeNameOf(entry);
      }
      if (entry.is_leased) shown["is_leased"] = true;
    }
    results.push_back(std::move(shown));
  }
  const json whole = {{"conditions_held", result.conditions_held}, {"results", results}};
  context.environment().out << whole.dump() << "\n";
}

// Prints which branch ran, and then a row for each get, as mget does.
void PrintAsText(Context& context, const std::vector<Mutation>& ran, const TxnResult& result) {
  const auto is_get = [](const Mutation& one) { return one.kind == Mutation::Kind::kGet; };
  context.PrintResult({{"conditions_held", result.conditions_held, Field::Use::kValue}},
                      result.conditions_held ? R"(OK: the "then" branch was applied)"
                      : std::ranges::all_of(ran, is_get)
                          ? "Not written: a condition does not hold"
                          : R"(A condition does not hold; the "else" branch was applied)");
  Printer printer = context.MakePrinter();
  for (size_t i = 0; i < result.results.size(); ++i) {
    if (!is_get(ran.at(i))) continue;
    const std::optional<Entry>& entry = result.results[i].entry;
    Row row = {{"key", ran[i].key, Field::Use::kKey},
               entry ? ValueField(*entry) : Field{"value", nullptr, Field::Use::kValue},
               {"version", result.results[i].version, Field::Use::kDetail}};
    if (entry.has_value()) AddExpiryAndKind(*entry, row);
    printer.Print(row);
  }
}

}  // namespace

StatusOr<Transaction> ParseTransaction(std::string_view text) {
  const std::optional<std::string> decoded = DecodeText(text);
  if (!decoded.has_value()) return Malformed("the transaction is neither UTF-8 nor UTF-16");
  json object;
  if (Status bad = ParseJson(*decoded, object); !bad.ok()) return bad;
  if (object.contains("otherwise"))
    return Malformed(R"(unknown field "otherwise"; the CLI calls this branch "else")");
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
  if (arguments.current) transaction->ElseGetCurrent();
  auto result = client->Txn(*transaction);
  if (!result.ok()) return context.ReportWrite("txn", WithElseForOtherwise(result.status()));
  const auto& ran = result->conditions_held ? transaction->then : transaction->otherwise;
  (context.WantsJson() ? PrintAsJson : PrintAsText)(context, ran, *result);
  return result->conditions_held ? kExitOk : kExitNotFound;
}

}  // namespace flotilla::cli
