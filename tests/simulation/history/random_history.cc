#include "tests/simulation/history/random_history.h"

#include <algorithm>
#include <charconv>
#include <utility>

namespace flotilla::simulation {

namespace {

using std::chrono::nanoseconds;

struct UnderWay {
  HistoryCall call;
  Duration at{};  // when it takes effect
  bool happens = true;
  bool lost = false;
};

}  // namespace

History::Calls RandomHistory::Make() {
  std::multimap<Duration, UnderWay> effects;
  std::vector<Duration> free_at(options_.clients);
  for (size_t i = 0; i < options_.calls; ++i) {
    const auto client = std::min_element(free_at.begin(), free_at.end());
    UnderWay one{.call = Draw()};
    one.call.process = static_cast<uint32_t>(i);
    one.call.invoked = *client + nanoseconds(random_.Between(1, 50));
    one.at = one.call.invoked + nanoseconds(random_.Between(0, 100));
    one.call.completed = one.at + nanoseconds(random_.Between(0, 100));
    *client = one.call.completed;
    one.lost = random_.Below(100) < options_.lost_percent;
    if (one.lost && random_.Chance(1, 2)) one.happens = false;
    if (one.lost && random_.Chance(1, 2)) one.at += nanoseconds(random_.Between(0, 3'000));
    effects.emplace(one.at, std::move(one));
  }
  History::Calls calls;
  for (auto& [at, one] : effects) {
    HistoryCall& call = one.call;
    const HistoryCall asked = call;
    call.fate = OpFate::kOk;
    if (one.happens) Execute(call);
    past_[at] = rows_;
    if (one.lost) {
      call = asked;
      call.fate = !one.happens && random_.Chance(1, 2) ? OpFate::kFail : OpFate::kInfo;
      if (call.fate == OpFate::kInfo && at <= call.completed && random_.Chance(1, 2))
        call.fate = OpFate::kOver;
    } else if (call.kind == CallKind::kReadMany && random_.Below(100) < options_.stale_percent) {
      auto then = past_.begin();
      std::advance(then, static_cast<ptrdiff_t>(random_.Below(past_.size())));
      for (Operation& op : call.operations) {
        op = {.key = op.key,
              .stale = true,
              .lag = call.invoked - std::min(call.invoked, then->first)};
        Read(then->second, op);
      }
    }
    for (auto* side : {&call.operations, &call.otherwise}) {
      for (Operation& op : *side) {
        op.invoked = call.invoked;
        op.completed = call.completed;
        op.fate = call.fate;
      }
    }
    calls.push_back(std::move(call));
  }
  return calls;
}

std::string RandomHistory::DrawKey() {
  static const std::vector<std::string> kKeys = {"{t}a", "{t}b", "{t}c", "{t}n", "{t}p"};
  return random_.Pick(kKeys);
}

std::string RandomHistory::NewValue() {
  if (random_.Chance(1, 8)) return random_.Chance(1, 2) ? "" : "9223372036854775806";
  return "<" + std::to_string(++values_) + ">";
}

RowCondition RandomHistory::DrawCondition() {
  RowCondition condition;
  condition.kind = static_cast<RowCondition::Kind>(random_.Below(4));
  condition.key = DrawKey();
  const auto row = rows_.find(condition.key);
  if (row == rows_.end()) return condition;
  // Now and then one that it had before, or will have.
  condition.version = row->second.version;
  if (random_.Chance(1, 4)) condition.version = random_.Between(1, revision_ + 5);
  condition.value = row->second.value;
  return condition;
}

Operation RandomHistory::DrawWrite() {
  const uint64_t draw = random_.Below(10);
  if (draw < 1) return {.key = DrawKey(), .kind = OpKind::kDelete};
  if (draw < 4) {
    return {.key = random_.Chance(1, 10) ? DrawKey() : "{t}n",
            .kind = OpKind::kIncrement,
            .argument = std::to_string(random_.Between(1, 3))};
  }
  if (draw < 7) {
    return {.key = random_.Chance(1, 10) ? DrawKey() : "{t}p",
            .kind = OpKind::kAppend,
            .argument = NewValue()};
  }
  return {.key = DrawKey(), .kind = OpKind::kWrite, .argument = NewValue()};
}

HistoryCall RandomHistory::Draw() {
  HistoryCall call;
  const uint64_t draw = random_.Below(10);
  if (draw < 3) {
    call.kind = CallKind::kReadMany;
    for (uint64_t left = random_.Between(1, 4); left > 0; --left) {
      call.operations.push_back({.key = DrawKey()});
    }
  } else if (draw < 4) {
    const bool deletes = random_.Chance(1, 3);
    call.operations.push_back({.key = "{t}a",
                               .kind = deletes ? OpKind::kDeleteRange : OpKind::kCount,
                               .argument = random_.Chance(1, 2) ? "" : DrawKey()});
  } else if (draw < 5) {
    Operation cas{.kind = OpKind::kCas, .argument = NewValue(), .condition = DrawCondition()};
    cas.key = cas.condition.key;
    call.operations.push_back(std::move(cas));
  } else {
    call.kind = draw < 7 ? CallKind::kTransaction : draw < 8 ? CallKind::kBatch : CallKind::kSingle;
    const uint64_t most = call.kind == CallKind::kSingle ? 1 : 4;
    for (uint64_t left = random_.Between(1, most); left > 0; --left) {
      call.operations.push_back(DrawWrite());
    }
    if (call.kind != CallKind::kTransaction) return call;
    for (uint64_t left = random_.Below(3); left > 0; --left) {
      call.conditions.push_back(DrawCondition());
    }
    for (uint64_t left = random_.Below(3); left > 0; --left) call.otherwise.push_back(DrawWrite());
  }
  return call;
}

void RandomHistory::Execute(HistoryCall& call) {
  const Rows before = rows_;
  const uint64_t revision = revision_;
  call.held = std::all_of(call.conditions.begin(), call.conditions.end(),
                          [this](const RowCondition& condition) { return Holds(condition); });
  std::vector<Operation>& ran = call.ran();
  for (size_t i = 0; i < ran.size(); ++i) {
    call.refusal = Execute(ran[i]);
    if (call.refusal == Refusal::kNone) continue;
    call.refused_operation = i;
    for (Operation& op : ran) {
      op.version = 0;
      op.value.reset();
    }
    call.held = true;
    rows_ = before;
    revision_ = revision;
    return;
  }
}

bool RandomHistory::Holds(const RowCondition& condition) const {
  const auto row = rows_.find(condition.key);
  const bool there = row != rows_.end();
  switch (condition.kind) {
    case RowCondition::Kind::kAbsent:
      return !there;
    case RowCondition::Kind::kExists:
      return there;
    case RowCondition::Kind::kVersion:
      return condition.version == (there ? row->second.version : 0);
    case RowCondition::Kind::kValue:
      return there && row->second.value == condition.value;
  }
  return false;
}

void RandomHistory::Read(const Rows& rows, Operation& op) {
  const auto row = rows.find(op.key);
  if (row == rows.end()) return;
  op.value = row->second.value;
  op.version = row->second.version;
  op.created_version = row->second.created_version;
}

Refusal RandomHistory::Write(Operation& op, std::string value, bool keeps_created_version) {
  op.version = ++revision_;
  const bool keeps = keeps_created_version && rows_.contains(op.key);
  Row& row = rows_[op.key];
  if (!keeps) row.created_version = op.version;
  row.value = std::move(value);
  row.version = op.version;
  return Refusal::kNone;
}

Refusal RandomHistory::Execute(Operation& op) {
  const auto row = rows_.find(op.key);
  const std::string before = row == rows_.end() ? "" : row->second.value;
  switch (op.kind) {
    case OpKind::kRead:
      Read(rows_, op);
      return Refusal::kNone;
    case OpKind::kWrite:
      return Write(op, op.argument, false);
    case OpKind::kDelete:
      op.held = rows_.erase(op.key) > 0;
      if (op.held) op.version = ++revision_;
      return Refusal::kNone;
    case OpKind::kCas:
      op.held = Holds(op.condition);
      if (op.held) return Write(op, op.argument, true);
      op.saw = true;
      Read(rows_, op);
      return Refusal::kNone;
    case OpKind::kAppend:
      if (row != rows_.end() && before.size() + op.argument.size() > options_.value_bytes_max) {
        return Refusal::kTooLarge;
      }
      return Write(op, before + op.argument, true);
    case OpKind::kIncrement: {
      int64_t number = 0;
      if (row != rows_.end()) {
        const char* const end = before.data() + before.size();
        const auto [stopped, error] = std::from_chars(before.data(), end, number);
        if (error != std::errc() || stopped != end) return Refusal::kNotANumber;
      }
      if (__builtin_add_overflow(number, std::stoll(op.argument), &number)) {
        return Refusal::kOverflow;
      }
      op.value = std::to_string(number);
      return Write(op, std::to_string(number), true);
    }
    case OpKind::kCount:
    case OpKind::kDeleteRange:
      break;
  }
  const auto from = rows_.lower_bound(op.key);
  const auto to = op.argument.empty() ? rows_.end() : rows_.lower_bound(op.argument);
  op.value = std::to_string(std::distance(from, to));
  if (op.kind == OpKind::kDeleteRange) {
    revision_ += static_cast<uint64_t>(std::distance(from, to));
    rows_.erase(from, to);
  }
  return Refusal::kNone;
}

bool Falsify(Operation& op, uint64_t how) {
  if (op.kind == OpKind::kDelete) {
    op.held = !op.held;
    return true;
  }
  if (how % 2 == 0 && op.version != 0) {
    op.version = 1;
    return true;
  }
  if (!op.value.has_value() || op.keys_only) return false;
  op.value = op.kind == OpKind::kRead || op.saw ? *op.value + "<0>"
                                                : std::to_string(std::stoll(*op.value) - 1);
  return true;
}

}  // namespace flotilla::simulation
