#include "tests/simulation/history/history_writer.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tests/simulation/history/history_text.h"
#include "tests/simulation/history/text_digest.h"
#include <nlohmann/json.hpp>

namespace flotilla::simulation {

namespace {

using HistoryJson = nlohmann::ordered_json;

HistoryJson TextOrNull(const std::optional<std::string>& text) {
  return text.has_value() ? HistoryJson(EncodeText(*text)) : HistoryJson();
}

HistoryJson NumberOrNull(const std::optional<std::string>& text) {
  const std::optional<int64_t> number = TextDigest(text.value_or("")).number();
  return number.has_value() ? HistoryJson(*number) : HistoryJson();
}

// What a condition wants to find.
HistoryJson Expected(const RowCondition& condition) {
  switch (condition.kind) {
    case RowCondition::Kind::kAbsent:
      return nullptr;
    case RowCondition::Kind::kExists:
      return {{"exists", true}};
    case RowCondition::Kind::kVersion:
      return {{"version", condition.version}};
    case RowCondition::Kind::kValue:
      return EncodeText(condition.value);
  }
  return nullptr;
}

HistoryJson ArgumentOf(const Operation& op) {
  switch (op.kind) {
    case OpKind::kRead:
    case OpKind::kDelete:
      return nullptr;
    case OpKind::kCas:
      return HistoryJson::array({Expected(op.condition), EncodeText(op.argument)});
    case OpKind::kIncrement:
      return NumberOrNull(op.argument);
    case OpKind::kCount:
    case OpKind::kDeleteRange:
      return {{"from", EncodeText(op.key)}, {"to", EncodeText(op.argument)}};
    case OpKind::kWrite:
    case OpKind::kAppend:
      return EncodeText(op.argument);
  }
  return nullptr;
}

HistoryJson ResultOf(const Operation& op) {
  switch (op.kind) {
    case OpKind::kRead:
      return TextOrNull(op.value);
    case OpKind::kIncrement:
    case OpKind::kCount:
    case OpKind::kDeleteRange:
      return NumberOrNull(op.value);
    case OpKind::kDelete:
      return op.blind ? HistoryJson() : HistoryJson(op.held);
    default:
      return ArgumentOf(op);
  }
}

HistoryJson AsAsked(const std::vector<Operation>& operations) {
  HistoryJson asked = HistoryJson::array();
  for (const Operation& op : operations) {
    asked.push_back(HistoryJson::array({NameOf(op.kind), EncodeText(op.key), ArgumentOf(op)}));
  }
  return asked;
}

// A page that was asked only how many rows it has.
bool IsCount(const HistoryCall& call) {
  const std::vector<Operation>& parts = call.operations;
  return !call.counts.empty() || (!parts.empty() && parts.front().kind == OpKind::kCount);
}

std::string_view CallName(const HistoryCall& call) {
  switch (call.kind) {
    case CallKind::kSingle:
      return NameOf(call.operations.front().kind);
    case CallKind::kBatch:
      return "batch";
    case CallKind::kTransaction:
      return "txn";
    case CallKind::kReadMany:
      return "read-many";
    case CallKind::kScan:
      return IsCount(call) ? NameOf(OpKind::kCount) : "scan";
  }
  return "";
}

HistoryJson QuestionOf(const HistoryCall& call) {
  switch (call.kind) {
    case CallKind::kSingle:
      return ArgumentOf(call.operations.front());
    case CallKind::kBatch:
      return AsAsked(call.operations);
    case CallKind::kTransaction: {
      HistoryJson conditions = HistoryJson::array();
      for (const RowCondition& condition : call.conditions) {
        conditions.push_back(HistoryJson::array({EncodeText(condition.key), Expected(condition)}));
      }
      return {{"if", conditions},
              {"then", AsAsked(call.operations)},
              {"else", AsAsked(call.otherwise)}};
    }
    case CallKind::kReadMany: {
      HistoryJson keys = HistoryJson::array();
      for (const Operation& op : call.operations) keys.push_back(EncodeText(op.key));
      return keys;
    }
    case CallKind::kScan:
      break;
  }
  HistoryJson range = {{"from", EncodeText(call.from)}, {"to", EncodeText(call.to)}};
  if (IsCount(call)) return range;
  range["limit"] = nullptr;
  if (call.reverse) range["reverse"] = true;
  const bool keys_only = !call.operations.empty() && call.operations.front().keys_only;
  if (keys_only) range["keys_only"] = true;
  return range;
}

HistoryJson RowsOf(const HistoryCall& call) {
  const bool keys_only = !call.operations.empty() && call.operations.front().keys_only;
  HistoryJson rows = HistoryJson::array();
  for (const auto& [key, value] : call.rows) {
    rows.push_back(HistoryJson::array(
        {EncodeText(key), keys_only ? HistoryJson() : HistoryJson(EncodeText(value))}));
  }
  return rows;
}

// An object has no key twice, but a question may.
HistoryJson ValuesByKey(const std::vector<Operation>& reads) {
  std::set<std::string_view> keys;
  HistoryJson pairs = HistoryJson::array();
  HistoryJson object = HistoryJson::object();
  for (const Operation& op : reads) {
    keys.insert(op.key);
    pairs.push_back(HistoryJson::array({EncodeText(op.key), TextOrNull(op.value)}));
    object[EncodeText(op.key)] = TextOrNull(op.value);
  }
  return keys.size() == reads.size() ? object : pairs;
}

HistoryJson AnswerOf(const HistoryCall& call) {
  switch (call.kind) {
    case CallKind::kSingle:
      return ResultOf(call.operations.front());
    case CallKind::kBatch:
    case CallKind::kTransaction:
      return AsAsked(call.ran());
    case CallKind::kReadMany:
      return ValuesByKey(call.operations);
    case CallKind::kScan:
      break;
  }
  if (!IsCount(call)) return RowsOf(call);
  return call.counts.empty() ? ResultOf(call.operations.front())
                             : HistoryJson(call.counts.front().count);
}

// The operations that answers in `value` are of, in the same order.
std::vector<const Operation*> Answered(const HistoryCall& call) {
  std::vector<const Operation*> answered;
  if (call.kind != CallKind::kScan) {
    for (const Operation& op : call.ran()) answered.push_back(&op);
    return answered;
  }
  std::map<std::string_view, const Operation*> reads;
  for (const Operation& op : call.operations) reads[op.key] = &op;
  for (const auto& [key, value] : call.rows) answered.push_back(reads.at(key));
  return answered;
}

void AddVersions(const HistoryCall& call, HistoryJson& line) {
  if (call.kind == CallKind::kSingle) {
    const Operation& op = call.operations.front();
    if (op.version != 0) line["version"] = op.version;
    if (op.created_version != 0) line["created"] = op.created_version;
    return;
  }
  const auto add = [&line, &call](const char* name, uint64_t Operation::*version) {
    HistoryJson versions = HistoryJson::array();
    bool any = false;
    for (const Operation* op : Answered(call)) {
      any = any || op->*version != 0;
      versions.push_back(op->*version != 0 ? HistoryJson(op->*version) : HistoryJson());
    }
    if (any) line[name] = versions;
  };
  add("versions", &Operation::version);
  add("created", &Operation::created_version);
}

// Of operations that are answered with more than that they happened.
void AddResults(const HistoryCall& call, HistoryJson& line) {
  if (call.kind != CallKind::kBatch && call.kind != CallKind::kTransaction) return;
  HistoryJson results = HistoryJson::array();
  for (const Operation& op : call.ran()) {
    const bool tells = op.kind == OpKind::kIncrement || op.kind == OpKind::kDelete;
    results.push_back(tells ? ResultOf(op) : HistoryJson());
  }
  line["results"] = results;
  if (call.kind == CallKind::kTransaction) line["held"] = call.held;
}

void AddAnswer(const HistoryCall& call, HistoryJson& line) {
  line["value"] = AnswerOf(call);
  AddVersions(call, line);
  AddResults(call, line);
  const Operation* const first = call.operations.empty() ? nullptr : &call.operations.front();
  if (first == nullptr) return;
  if (!first->next.empty()) line["next"] = EncodeText(first->next);
  if (first->stale) {
    using Milliseconds = std::chrono::duration<double, std::milli>;
    line["staleness_ms"] = Milliseconds(first->lag).count();
  }
}

// What did not happen because of what was there is called a failure. Returns whether this did.
bool AddBlocker(const HistoryCall& call, HistoryJson& line) {
  if (call.fate != OpFate::kOk) return false;
  if (call.refusal != Refusal::kNone) {
    line["error"] = NameOf(call.refusal);
    line["refused"] = call.refused_operation;
    return true;
  }
  if (call.kind == CallKind::kTransaction && !call.held && call.otherwise.empty()) {
    line["error"] = "MISMATCH";
    return true;
  }
  if (call.kind != CallKind::kSingle) return false;
  const Operation& op = call.operations.front();
  if (op.kind != OpKind::kCas || op.held) return false;
  line["error"] = "MISMATCH";
  if (op.saw) line["found"] = TextOrNull(op.value);
  AddVersions(call, line);
  return true;
}

// `line` says that it is an answer.
void AddCompletion(const HistoryCall& call, HistoryJson& line) {
  if (AddBlocker(call, line)) {
    line["type"] = "fail";
    return;
  }
  switch (call.fate) {
    case OpFate::kOk:
      line["type"] = "ok";
      return AddAnswer(call, line);
    case OpFate::kFail:
      line["type"] = "fail";
      break;
    case OpFate::kOver:
      line["over"] = true;
      [[fallthrough]];
    case OpFate::kInfo:
      line["type"] = "info";
      break;
  }
  if (!call.error.empty()) line["error"] = call.error;
}

struct Event {
  const HistoryCall* call = nullptr;
  bool invoke = true;
  std::optional<uint32_t> witness;  // its process

  Duration time() const { return invoke ? call->invoked : call->completed; }
  // Of one instant, completions come first, which is the stricter history; but none before its own
  // invocation.
  int rank() const { return invoke || call->invoked == call->completed ? 1 : 0; }
};

HistoryJson LineOf(const Event& event, size_t index) {
  const HistoryCall& call = *event.call;
  HistoryJson line = {{"index", index},
                      {"time", event.time().count()},
                      {"process", event.witness.value_or(call.process)},
                      {"type", "invoke"},
                      {"workload", "register"},
                      {"f", CallName(call)}};
  const Operation* const first = call.operations.empty() ? nullptr : &call.operations.front();
  const bool of_one_key = call.kind == CallKind::kSingle && first->kind != OpKind::kDeleteRange &&
                          first->kind != OpKind::kCount;
  const bool of_one_slot = call.kind != CallKind::kScan || (IsCount(call) && call.counts.empty());
  if (of_one_key) {
    line["key"] = EncodeText(first->key);
  } else if (of_one_slot) {
    line["key"] = EncodeText(call.kind == CallKind::kScan ? TagOf(first->key) : call.tag);
  } else if (!IsCount(call)) {
    line["page"] = true;
  }
  const bool stale =
      (first != nullptr && first->stale) || (!call.counts.empty() && call.counts.front().stale);
  if (stale) line["read"] = "stale";
  if (event.witness.has_value()) line["witness"] = true;
  if (event.invoke) {
    line["value"] = QuestionOf(call);
  } else {
    AddCompletion(call, line);
  }
  return line;
}

// In the order of time.
std::vector<Event> EventsOf(const History& history) {
  std::vector<Event> events;
  uint32_t last_process = 0;
  const auto add = [&events](const HistoryCall& call, std::optional<uint32_t> witness) {
    events.push_back({.call = &call, .invoke = true, .witness = witness});
    events.push_back({.call = &call, .invoke = false, .witness = witness});
  };
  for (const HistoryCall& call : history.calls()) {
    add(call, std::nullopt);
    last_process = std::max(last_process, call.process);
  }
  for (const auto& [tag, calls] : history.witnessed()) {
    for (const HistoryCall& call : calls) add(call, last_process + 1);
  }
  std::stable_sort(events.begin(), events.end(), [](const Event& a, const Event& b) {
    return a.time() != b.time() ? a.time() < b.time() : a.rank() < b.rank();
  });
  return events;
}

}  // namespace

void WriteHistory(const History& history, const HistoryOrigin& origin, std::FILE* out) {
  const HistoryJson header = {{"format", "flotilla-history/1"},
                              {"seed", origin.seed},
                              {"target", "simulation"},
                              {"value_bytes_max", origin.value_bytes_max}};
  std::fprintf(out, "%s\n", header.dump().c_str());
  size_t index = 0;
  for (const Event& event : EventsOf(history)) {
    std::fprintf(out, "%s\n", LineOf(event, index++).dump().c_str());
  }
}

}  // namespace flotilla::simulation
