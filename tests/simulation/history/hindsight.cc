#include "tests/simulation/history/hindsight.h"

#include <algorithm>

namespace flotilla::simulation {

namespace {

constexpr char kMarkBegin = '<';
constexpr char kMarkEnd = '>';

bool IsWriting(const Operation& op) {
  return op.kind == OpKind::kWrite || op.kind == OpKind::kCas || op.kind == OpKind::kAppend;
}

// The next mark from `from` on, and where it begins.
std::pair<std::string_view, size_t> NextMark(std::string_view value, size_t from) {
  const size_t begin = value.find(kMarkBegin, from);
  if (begin == std::string_view::npos) return {{}, value.size()};
  const size_t end = value.find(kMarkEnd, begin);
  if (end == std::string_view::npos) return {{}, value.size()};
  return {value.substr(begin, end + 1 - begin), begin};
}

}  // namespace

std::string_view Hindsight::MarkIn(std::string_view value) { return NextMark(value, 0).first; }

Hindsight::Hindsight(const History::Calls& calls) {
  for (size_t i = 0; i < calls.size(); ++i) {
    if (calls[i].fate == OpFate::kFail) continue;
    NoteConditions(calls[i]);
    NoteAuthors(calls[i], i);
  }
  for (const HistoryCall& call : calls) {
    if (call.fate != OpFate::kOk) continue;
    for (const Operation& op : call.ran()) {
      const bool saw = op.kind == OpKind::kRead ? !op.keys_only : op.saw;
      if (saw && op.value.has_value()) NoteValue(op, call.completed);
    }
  }
}

void Hindsight::NoteConditions(const HistoryCall& call) {
  for (const RowCondition& condition : call.conditions) {
    known_marks_.emplace(MarkIn(condition.value));
  }
  for (const auto* side : {&call.operations, &call.otherwise}) {
    for (const Operation& op : *side) known_marks_.emplace(MarkIn(op.condition.value));
  }
}

void Hindsight::NoteAuthors(const HistoryCall& call, size_t number) {
  const bool answered = call.fate == OpFate::kOk;
  for (const auto* side : {&call.operations, &call.otherwise}) {
    if (!call.MayHaveRun(*side) || call.refusal != Refusal::kNone) continue;
    for (const Operation& op : *side) {
      if (op.kind != OpKind::kRead && op.held && answered) answered_versions_.insert(op.version);
      if (!IsWriting(op)) continue;
      if (op.kind == OpKind::kAppend && op.argument.empty() && !answered) {
        with_empty_appends_.insert(op.key);
      }
      const std::string_view mark = MarkIn(op.argument);
      if (mark.empty()) continue;
      const auto [author, added] =
          authors_.try_emplace({op.key, mark}, Author{.op = &op, .call = number});
      if (!added) author->second.unique = false;
    }
  }
}

const Hindsight::Author* Hindsight::AuthorOf(std::string_view key, std::string_view mark) const {
  const auto found = authors_.find(Place(key, mark));
  return found == authors_.end() || !found->second.unique ? nullptr : &found->second;
}

void Hindsight::NoteValue(const Operation& seen, Duration completed) {
  const std::string_view value = *seen.value;
  TextDigest digest;
  size_t digested = 0;
  for (size_t from = 0; from < value.size();) {
    const auto [mark, at] = NextMark(value, from);
    if (mark.empty()) return;
    from = at + mark.size();
    known_marks_.emplace(mark);
    const Author* const author = AuthorOf(seen.key, mark);
    if (author == nullptr) continue;
    // What does not fit will find no place in any order.
    const std::string& argument = author->op->argument;
    const size_t before = argument.find(kMarkBegin);
    if (at < before || value.compare(at - before, argument.size(), argument) != 0) continue;
    const size_t end = at - before + argument.size();
    if (end < digested) continue;
    digest = digest + TextDigest(value.substr(digested, end - digested));
    digested = end;
    const auto [time, first] = happened_by_.try_emplace(author->call, completed);
    time->second = std::min(time->second, completed);
    Write& write = writes_.try_emplace(author->op, Write{.becomes = digest}).first->second;
    const bool is_last = end == value.size() && !with_empty_appends_.contains(seen.key);
    if (is_last && !answered_versions_.contains(seen.version)) write.version = seen.version;
  }
}

const Hindsight::Write* Hindsight::Find(const Operation* op) const {
  const auto found = writes_.find(op);
  return found == writes_.end() ? nullptr : &found->second;
}

std::optional<Duration> Hindsight::HappenedBy(size_t call) const {
  const auto found = happened_by_.find(call);
  return found == happened_by_.end() ? std::nullopt : std::optional(found->second);
}

}  // namespace flotilla::simulation
