#include "tests/simulation/recording/history_reader.h"

#include <cmath>
#include <functional>
#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "tests/simulation/history/history_text.h"
#include "tests/simulation/recording/marks.h"
#include "tests/simulation/recording/recorded_fields.h"

namespace flotilla::simulation {

namespace {

using Json = RecordedJson;

constexpr std::string_view kReadList = "read-list";

uint64_t VersionIn(const Json& version) {
  return version.is_number_unsigned() ? version.get<uint64_t>() : 0;
}

class Translation {
 public:
  Translation(const HistoryReader& reader, const RecordedCall& recorded)
      : reader_(reader), recorded_(recorded), fields_(recorded) {}

  absl::StatusOr<History::Calls> Run() {
    const auto handler = Handlers().find(recorded_.f);
    if (handler == Handlers().end()) {
      fields_.Refuse("there is no rule for the operation \"" + recorded_.f + '"');
    } else {
      call_.process = static_cast<uint32_t>(recorded_.process);
      NoteFate();
      (this->*handler->second)();
      NoteAges();
    }
    History::Calls parts = TakeParts();
    if (!fields_.ok()) return fields_.status();
    return parts;
  }

 private:
  using Handler = void (Translation::*)();

  static const std::map<std::string_view, Handler>& Handlers() {
    static const std::map<std::string_view, Handler> kHandlers = {
        {"read", &Translation::OfOneKey},
        {kReadList, &Translation::OfOneKey},
        {"write", &Translation::OfOneKey},
        {"add", &Translation::OfOneKey},
        {"delete", &Translation::OfOneKey},
        {"cas", &Translation::OfOneKey},
        {"increment", &Translation::OfOneKey},
        {"append", &Translation::OfOneKey},
        {"count", &Translation::OfRange},
        {"delete-range", &Translation::OfRange},
        {"batch", &Translation::Batch},
        {"txn", &Translation::Transaction},
        {"transfer", &Translation::Transfer},
        {"read-many", &Translation::ReadMany},
        {"read-accounts", &Translation::ReadAccounts}};
    return kHandlers;
  }

  // Whether there are results.
  bool answered() const { return call_.fate == OpFate::kOk && call_.refusal == Refusal::kNone; }

  // What did not happen because of what was there has an answer.
  void NoteFate() {
    if (recorded_.end == RecordedCall::End::kOk) {
      call_.fate = OpFate::kOk;
      return;
    }
    if (recorded_.end == RecordedCall::End::kInfo) {
      call_.fate = fields_.More("over") == true ? OpFate::kOver : OpFate::kInfo;
      return;
    }
    call_.fate = OpFate::kFail;
    const Json& refused = fields_.More("refused");
    const bool has_condition = recorded_.f == "cas" || recorded_.f == "txn";
    if (has_condition && recorded_.error.starts_with("MISMATCH")) {
      call_.fate = OpFate::kOk;
      mismatch_ = true;
    } else if (refused.is_number_unsigned()) {
      call_.fate = OpFate::kOk;
      call_.refusal = RefusalNamedIn(recorded_.error);
      call_.refused_operation = refused.get<size_t>();
      if (call_.refusal == Refusal::kNone) fields_.Complain("\"error\" gives no known reason");
    }
  }

  void NoteAges() {
    if (recorded_.read.empty() || recorded_.read == "linearizable") return;
    if (recorded_.read != "stale") {
      fields_.Refuse("there is no rule for reads that are \"" + recorded_.read + '"');
    }
    for (Operation& op : call_.operations) {
      op.stale = true;
      op.lag = LagOf(recorded_);
    }
  }

  RowCondition Condition(std::string key, const Json& expected) {
    RowCondition condition{.key = std::move(key)};
    if (expected.is_null()) return condition;
    if (!expected.is_object()) {
      condition.kind = RowCondition::Kind::kValue;
      condition.value = fields_.Text(expected);
    } else if (expected.contains("version")) {
      condition.kind = RowCondition::Kind::kVersion;
      condition.version = VersionIn(expected["version"]);
    } else {
      condition.kind = RowCondition::Kind::kExists;
    }
    return condition;
  }

  Operation Asked(std::string_view f, std::string key, const Json& argument) {
    const bool is_list = reader_.IsList(key);
    Operation op{.key = std::move(key)};
    const std::string_view name = f == "add" ? "write" : f == kReadList ? "read" : f;
    const std::optional<OpKind> kind = KindNamed(name);
    if (!kind.has_value()) fields_.Refuse("there is no rule for \"" + std::string(f) + '"');
    op.kind = kind.value_or(OpKind::kRead);
    const bool is_whole = f == "read" || f == "write" || f == "cas";
    if (is_list && is_whole) fields_.Refuse("a list is taken for a text by \"" + recorded_.f + '"');
    if (op.kind == OpKind::kWrite) {
      op.argument = fields_.Text(argument);
    } else if (op.kind == OpKind::kAppend) {
      op.argument = is_list ? MarkOf(fields_.Text(argument)) : fields_.Text(argument);
    } else if (op.kind == OpKind::kIncrement) {
      op.argument = fields_.Number(argument);
    } else if (op.kind == OpKind::kCas) {
      const Json& pair = fields_.Tuple(argument, 2);
      op.condition = Condition(op.key, pair[0]);
      op.argument = fields_.Text(pair[1]);
    }
    return op;
  }

  std::optional<std::string> ValueRead(const Json& value) {
    if (value.is_null()) return std::nullopt;
    if (!value.is_array()) return fields_.Text(value);
    if (value.empty()) return std::nullopt;
    std::string list;
    for (const Json& element : value) list += MarkOf(fields_.Text(element));
    return list;
  }

  void Answer(Operation& op, const Json& value, uint64_t version, const Json& created) {
    op.version = version;
    op.created_version = VersionIn(created);
    if (op.kind == OpKind::kRead) {
      op.value = ValueRead(value);
    } else if (op.kind == OpKind::kIncrement && !value.is_null()) {
      op.value = fields_.Number(value);
    } else if (op.kind == OpKind::kDelete) {
      op.held = value != false;
      // What was deleted has a version, but not every client tells it.
      op.blind = value.is_null() && version == 0;
    }
  }

  void AnswerAll(std::vector<Operation>& operations) {
    for (size_t i = 0; i < operations.size(); ++i) {
      Answer(operations[i], fields_.More("results", i), VersionIn(fields_.More("versions", i)),
             fields_.More("created", i));
    }
  }

  std::vector<Operation> AskedList(const Json& list) {
    std::vector<Operation> operations;
    for (const Json& item : fields_.List(list)) {
      const Json& asked = fields_.Tuple(item, 3);
      const std::string f = fields_.Text(asked[0]);
      operations.push_back(Asked(f, fields_.Text(asked[1]), asked[2]));
    }
    return operations;
  }

  void OfOneKey() {
    const bool happened = call_.fate != OpFate::kFail;
    if (recorded_.key.empty() && happened) fields_.Complain("\"key\" is missing");
    if (recorded_.key.empty()) return;
    call_.operations.push_back(Asked(recorded_.f, DecodeText(recorded_.key), recorded_.argument));
    Operation& op = call_.operations.front();
    if (mismatch_) return NoteMismatch(op);
    if (answered()) Answer(op, recorded_.value, recorded_.version, fields_.More("created"));
  }

  void NoteMismatch(Operation& op) {
    op.held = false;
    op.version = recorded_.version;
    op.created_version = VersionIn(fields_.More("created"));
    const bool tells_value = recorded_.more.is_object() && recorded_.more.contains("found");
    op.saw = tells_value || op.version != 0;
    if (tells_value) {
      op.value = ValueRead(fields_.More("found"));
    } else if (op.saw) {
      // It tells only which row was in the way.
      op.keys_only = true;
      op.value = "";
    }
  }

  // Where all keys have one hash tag it is of one moment, and the event names the tag.
  void OfRange() {
    const std::string from = fields_.Text(fields_.Member(recorded_.argument, "from"));
    const std::string to = fields_.Text(fields_.Member(recorded_.argument, "to"));
    if (!recorded_.key.empty()) {
      Operation& op = call_.operations.emplace_back(Asked(recorded_.f, from, nullptr));
      op.argument = to;
      if (!answered()) return;
      op.value = fields_.Number(recorded_.value);
      if (const Json& next = fields_.More("next"); !next.is_null()) op.next = fields_.Text(next);
    } else if (answered()) {
      call_.kind = CallKind::kScan;
      call_.counts.push_back({.from = from,
                              .to = to,
                              .count = VersionIn(recorded_.value),
                              .stale = recorded_.read == "stale"});
    }
  }

  void Batch() {
    call_.kind = CallKind::kBatch;
    call_.operations = AskedList(recorded_.argument);
    if (answered()) AnswerAll(call_.operations);
  }

  void Transaction() {
    call_.kind = CallKind::kTransaction;
    for (const Json& condition : fields_.List(fields_.Member(recorded_.argument, "if"))) {
      const Json& pair = fields_.Tuple(condition, 2);
      call_.conditions.push_back(Condition(fields_.Text(pair[0]), pair[1]));
    }
    call_.operations = AskedList(fields_.Member(recorded_.argument, "then"));
    call_.otherwise = AskedList(fields_.Member(recorded_.argument, "else"));
    if (!answered()) return;
    const Json& held = fields_.More("held");
    if (!mismatch_ && !held.is_boolean()) fields_.Complain("\"held\" is missing");
    call_.held = held == true;
    AnswerAll(call_.ran());
  }

  std::string AccountKey(const Json& account) {
    return '{' + DecodeText(recorded_.key) + "}/" + fields_.Text(account);
  }

  // Takes from one account what it gives to the other, whatever else happens to them.
  void Transfer() {
    const Json& asked = fields_.Tuple(recorded_.argument, 3);
    const std::string amount = fields_.Number(asked[2]);
    if (amount.starts_with('-')) fields_.Complain("an amount of " + amount);
    call_.kind = CallKind::kBatch;
    call_.operations = {
        {.key = AccountKey(asked[0]),
         .kind = OpKind::kIncrement,
         .argument = amount == "0" ? amount : '-' + amount},
        {.key = AccountKey(asked[1]), .kind = OpKind::kIncrement, .argument = amount}};
    if (answered()) AnswerAll(call_.operations);
  }

  void ReadMany() {
    ReadKeys([this](const Json& key) { return fields_.Text(key); });
  }
  void ReadAccounts() {
    ReadKeys([this](const Json& account) { return AccountKey(account); });
  }
  void ReadKeys(const std::function<std::string(const Json&)>& key_of) {
    call_.kind = CallKind::kReadMany;
    const Json asked = Names(recorded_.argument);
    for (size_t i = 0; i < asked.size(); ++i) {
      Operation& op = call_.operations.emplace_back();
      op.key = key_of(asked[i]);
      if (!answered()) continue;
      Answer(op, ValueOf(asked[i], i), VersionIn(fields_.More("versions", i)),
             fields_.More("created", i));
    }
  }
  // A list of them, or an object that has a place for the answer to each.
  Json Names(const Json& asked) {
    if (!asked.is_object()) return fields_.List(asked);
    Json names = Json::array();
    for (const auto& [name, answer] : asked.items()) names.push_back(name);
    return names;
  }
  // In an object, or, where a key was asked for twice, in a list of pairs.
  const Json& ValueOf(const Json& asked, size_t place) {
    const Json& value = recorded_.value;
    if (value.is_array() && place < value.size()) return fields_.Tuple(value[place], 2)[1];
    const std::string name = asked.is_string() ? asked.get<std::string>() : asked.dump();
    if (value.is_object() && value.contains(name)) return value[name];
    fields_.Complain("there is no answer for " + name);
    return recorded_.argument;
  }

  std::set<std::string> Tags() const {
    std::set<std::string> tags;
    for (const RowCondition& each : call_.conditions) tags.emplace(TagOf(each.key));
    for (const auto* side : {&call_.operations, &call_.otherwise}) {
      for (const Operation& op : *side) tags.emplace(TagOf(op.key));
    }
    return tags;
  }

  // What is written at one moment is in one slot; what is read may be in several.
  History::Calls TakeParts() {
    const std::set<std::string> tags = Tags();
    const bool says_nothing = tags.empty() && call_.counts.empty();
    // What the store must refuse.
    const bool is_bad = tags.size() > 1 && call_.fate == OpFate::kFail;
    if (says_nothing || is_bad) return {};
    call_.Stamp(call_.fate, recorded_.invoked, recorded_.completed);
    History::Calls parts;
    if (tags.size() < 2) {
      call_.tag = tags.empty() ? "" : *tags.begin();
      parts.push_back(std::move(call_));
      return parts;
    }
    if (call_.kind != CallKind::kReadMany) fields_.Refuse("it writes to several slots at once");
    std::map<std::string, HistoryCall> by_tag;
    for (Operation& op : std::exchange(call_.operations, {})) {
      const std::string tag(TagOf(op.key));
      HistoryCall& part = by_tag.try_emplace(tag, call_).first->second;
      part.tag = tag;
      part.operations.push_back(std::move(op));
    }
    for (auto& [tag, part] : by_tag) parts.push_back(std::move(part));
    return parts;
  }

  const HistoryReader& reader_;
  const RecordedCall& recorded_;
  RecordedFields fields_;
  HistoryCall call_;
  bool mismatch_ = false;
};

}  // namespace

HistoryReader::HistoryReader(const Recording& recording) : recording_(recording) {
  for (const RecordedCall& call : recording.calls) {
    if (call.f == kReadList) lists_.insert(DecodeText(call.key));
  }
}

absl::StatusOr<History::Calls> HistoryReader::Read(size_t number) const {
  absl::StatusOr<History::Calls> parts = Translation(*this, recording_.calls[number]).Run();
  if (parts.ok()) {
    for (HistoryCall& part : *parts) part.recorded = number;
  }
  return parts;
}

Duration LagOf(const RecordedCall& call) {
  if (!call.staleness_ms.has_value()) return call.invoked;
  return std::chrono::nanoseconds(std::llround(*call.staleness_ms * 1e6));
}

}  // namespace flotilla::simulation
