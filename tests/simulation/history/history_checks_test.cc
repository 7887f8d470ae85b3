#include "tests/simulation/history/history_checks.h"

#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

using std::chrono::nanoseconds;

HistoryCall Call(std::vector<Operation> operations, int from, int to) {
  HistoryCall call;
  call.operations = std::move(operations);
  if (call.operations.size() > 1) call.kind = CallKind::kBatch;
  call.Stamp(OpFate::kOk, nanoseconds(from), nanoseconds(to));
  return call;
}
HistoryCall Unknown(HistoryCall call) {
  call.Stamp(OpFate::kInfo, call.invoked, call.completed);
  return call;
}
Operation PutOf(std::string key, std::string value, uint64_t version = 0) {
  return {.key = std::move(key),
          .kind = OpKind::kWrite,
          .argument = std::move(value),
          .version = version};
}
Operation Read(std::string key, std::optional<std::string> value, uint64_t version = 0) {
  return {.key = std::move(key), .value = std::move(value), .version = version};
}
Operation Delete(std::string key, bool found = true) {
  return {.key = std::move(key), .kind = OpKind::kDelete, .held = found};
}

Verdict JudgeHistory(const History::Calls& calls, size_t value_bytes_max = 1 << 20) {
  return CheckLinearizable(calls, {.value_bytes_max = value_bytes_max}).verdict;
}

TEST(AtomicCalls, AreSeenWholeOrNotAtAll) {
  const HistoryCall both = Call({PutOf("{g}a", "x"), PutOf("{g}b", "x")}, 0, 100);
  EXPECT_EQ(JudgeHistory({both, Call({Read("{g}a", "x"), Read("{g}b", "x")}, 10, 20)}),
            Verdict::kValid);
  EXPECT_EQ(
      JudgeHistory({both, Call({Read("{g}a", std::nullopt), Read("{g}b", std::nullopt)}, 10, 20)}),
      Verdict::kValid);
  EXPECT_EQ(JudgeHistory({both, Call({Read("{g}a", "x"), Read("{g}b", std::nullopt)}, 10, 20)}),
            Verdict::kInvalid);
  EXPECT_EQ(
      JudgeHistory({Unknown(both), Call({Read("{g}a", "x"), Read("{g}b", std::nullopt)}, 10, 20)}),
      Verdict::kInvalid);
}

TEST(AtomicCalls, HaveVersionsWithoutGaps) {
  EXPECT_EQ(JudgeHistory({Call({PutOf("{g}a", "x", 4), PutOf("{g}b", "x", 5)}, 0, 10)}),
            Verdict::kValid);
  EXPECT_EQ(JudgeHistory({Call({PutOf("{g}a", "x", 4), PutOf("{g}b", "x", 6)}, 0, 10)}),
            Verdict::kInvalid);
}

TEST(AtomicCalls, DoTheirOperationsInOrder) {
  Operation append{.key = "{g}a", .kind = OpKind::kAppend, .argument = "2"};
  const HistoryCall call = Call({PutOf("{g}a", "1"), append}, 0, 10);
  EXPECT_EQ(JudgeHistory({call, Call({Read("{g}a", "12")}, 20, 30)}), Verdict::kValid);
  EXPECT_EQ(JudgeHistory({call, Call({Read("{g}a", "1")}, 20, 30)}), Verdict::kInvalid);
}

HistoryCall Transaction(std::vector<RowCondition> conditions, bool held) {
  HistoryCall call = Call({PutOf("{g}x", "then")}, 20, 30);
  call.kind = CallKind::kTransaction;
  call.conditions = std::move(conditions);
  call.otherwise = {PutOf("{g}x", "else")};
  call.held = held;
  call.Stamp(OpFate::kOk, call.invoked, call.completed);
  return call;
}

TEST(Transactions, TakeTheSideThatTheirConditionsSay) {
  using Kind = RowCondition::Kind;
  const HistoryCall there = Call({PutOf("{g}a", "", 7)}, 0, 10);
  struct Case {
    std::vector<RowCondition> conditions;
    bool holds;
  };
  const std::vector<Case> cases = {
      {{}, true},
      {{{.kind = Kind::kExists, .key = "{g}a"}}, true},
      {{{.kind = Kind::kAbsent, .key = "{g}a"}}, false},
      {{{.kind = Kind::kVersion, .key = "{g}a", .version = 7}}, true},
      {{{.kind = Kind::kVersion, .key = "{g}a", .version = 0}}, false},
      {{{.kind = Kind::kVersion, .key = "{g}b", .version = 0}}, true},
      {{{.kind = Kind::kValue, .key = "{g}a"}}, true},
      {{{.kind = Kind::kValue, .key = "{g}b"}}, false},
      {{{.kind = Kind::kAbsent, .key = "{g}a"}, {.kind = Kind::kExists, .key = "{g}a"}}, false}};
  for (size_t i = 0; i < cases.size(); ++i) {
    for (const bool held : {true, false}) {
      const Verdict expected = held == cases[i].holds ? Verdict::kValid : Verdict::kInvalid;
      EXPECT_EQ(JudgeHistory({there, Transaction(cases[i].conditions, held)}), expected) << i;
    }
    const HistoryCall read = Call({Read("{g}x", cases[i].holds ? "else" : "then")}, 40, 50);
    EXPECT_EQ(JudgeHistory({there, Transaction(cases[i].conditions, cases[i].holds), read}),
              Verdict::kInvalid)
        << i;
  }
}

TEST(Refusals, MustBeDeserved) {
  const auto refused = [](std::vector<Operation> operations, Refusal why, size_t which) {
    HistoryCall call = Call(std::move(operations), 20, 30);
    call.refusal = why;
    call.refused_operation = which;
    return call;
  };
  const auto add = [](std::string delta) {
    return Operation{.key = "{g}n", .kind = OpKind::kIncrement, .argument = std::move(delta)};
  };
  for (const auto& [value, why] : {std::pair{"7", Refusal::kNone},
                                   {"007", Refusal::kNotANumber},
                                   {"-0", Refusal::kNotANumber},
                                   {"", Refusal::kNotANumber},
                                   {"9223372036854775807", Refusal::kOverflow}}) {
    const HistoryCall before = Call({PutOf("{g}n", value)}, 0, 10);
    for (const Refusal told : {Refusal::kNone, Refusal::kNotANumber, Refusal::kOverflow}) {
      EXPECT_EQ(JudgeHistory({before, refused({PutOf("{g}a", "x"), add("1")}, told, 1)}),
                told == why ? Verdict::kValid : Verdict::kInvalid)
          << value;
    }
  }
  const HistoryCall word = Call({PutOf("{g}n", "word")}, 0, 10);
  EXPECT_EQ(JudgeHistory({word, refused({PutOf("{g}a", "x"), add("1")}, Refusal::kNotANumber, 0)}),
            Verdict::kInvalid)
      << "another operation";
  EXPECT_EQ(JudgeHistory({word, refused({PutOf("{g}a", "x"), add("1")}, Refusal::kNotANumber, 1),
                          Call({Read("{g}a", "x")}, 40, 50)}),
            Verdict::kInvalid)
      << "nothing of it happens";
}

TEST(Refusals, AreForAppendsThatBecomeTooLong) {
  const HistoryCall before = Call({PutOf("k", "12345")}, 0, 10);
  HistoryCall append = Call({{.key = "k", .kind = OpKind::kAppend, .argument = "67"}}, 20, 30);
  EXPECT_EQ(JudgeHistory({before, append}, 7), Verdict::kValid);
  EXPECT_EQ(JudgeHistory({before, append}, 6), Verdict::kInvalid);
  append.refusal = Refusal::kTooLarge;
  EXPECT_EQ(JudgeHistory({before, append}, 7), Verdict::kInvalid);
  EXPECT_EQ(JudgeHistory({before, append}, 6), Verdict::kValid);
}

TEST(StaleReads, MayBeAsOldAsTheySay) {
  const HistoryCall first = Call({PutOf("k", "x", 1)}, 0, 100);
  const HistoryCall second = Call({PutOf("k", "y", 2)}, 1000, 1100);
  const auto stale = [](std::optional<std::string> value, uint64_t version, int lag) {
    Operation read = Read("k", std::move(value), version);
    read.stale = true;
    read.lag = nanoseconds(lag);
    return Call({read}, 5000, 5100);
  };
  EXPECT_EQ(JudgeHistory({first, second, stale("x", 1, 5000)}), Verdict::kValid);
  EXPECT_EQ(JudgeHistory({first, second, stale("x", 1, 100)}), Verdict::kInvalid);
  EXPECT_EQ(JudgeHistory({first, second, stale("y", 2, 100)}), Verdict::kValid);
  EXPECT_EQ(JudgeHistory({first, second, stale("z", 2, 5000)}), Verdict::kInvalid)
      << "nobody wrote it";
  EXPECT_EQ(JudgeHistory({first, second, stale(std::nullopt, 0, 100)}), Verdict::kInvalid);
}

TEST(Rows, RememberTheWriteThatMadeThem) {
  Operation read = Read("k", "xy", 2);
  read.created_version = 1;
  const Operation append{.key = "k", .kind = OpKind::kAppend, .argument = "y", .version = 2};
  const History::Calls calls = {Call({PutOf("k", "x", 1)}, 0, 10), Call({append}, 20, 30)};
  EXPECT_EQ(JudgeHistory({calls[0], calls[1], Call({read}, 40, 50)}), Verdict::kValid);
  read.created_version = 2;
  EXPECT_EQ(JudgeHistory({calls[0], calls[1], Call({read}, 40, 50)}), Verdict::kInvalid);
}

TEST(Ranges, OfOneSlotAreOfOneMoment) {
  const HistoryCall rows =
      Call({PutOf("{g}a", "x"), PutOf("{g}b", "x"), PutOf("{g}c", "x")}, 0, 10);
  const auto range = [](OpKind kind, std::string value, std::string next = "") {
    return Call({{.key = "{g}a",
                  .kind = kind,
                  .argument = "{g}c",
                  .value = std::move(value),
                  .next = std::move(next)}},
                20, 30);
  };
  EXPECT_EQ(JudgeHistory({rows, range(OpKind::kCount, "2")}), Verdict::kValid);
  EXPECT_EQ(JudgeHistory({rows, range(OpKind::kCount, "3")}), Verdict::kInvalid);
  EXPECT_EQ(JudgeHistory({rows, range(OpKind::kDeleteRange, "2")}), Verdict::kValid);
  EXPECT_EQ(JudgeHistory({rows, range(OpKind::kDeleteRange, "1")}), Verdict::kInvalid);
  const HistoryCall page = range(OpKind::kDeleteRange, "1", "{g}b");
  EXPECT_EQ(JudgeHistory({rows, page, Call({Read("{g}b", "x")}, 40, 50)}), Verdict::kValid);
  EXPECT_EQ(JudgeHistory({rows, page, Call({Read("{g}a", "x")}, 40, 50)}), Verdict::kInvalid);
}

TEST(UnknownCalls, ThatAreOverHappenNoLater) {
  const HistoryCall put = Call({PutOf("k", "x")}, 0, 10);
  HistoryCall perhaps = Call({Delete("k")}, 20, 30);
  perhaps.fate = OpFate::kOver;
  const HistoryCall there = Call({Read("k", "x")}, 40, 50);
  const HistoryCall gone = Call({Read("k", std::nullopt)}, 60, 70);
  EXPECT_EQ(JudgeHistory({put, perhaps, there}), Verdict::kValid);
  EXPECT_EQ(JudgeHistory({put, perhaps, gone}), Verdict::kValid);
  EXPECT_EQ(JudgeHistory({put, perhaps, there, gone}), Verdict::kInvalid);
  EXPECT_EQ(JudgeHistory({put, Unknown(perhaps), there, gone}), Verdict::kValid);
}

// `gone` also fits before the put, where it would leave no time for the delete.
TEST(UnknownCalls, ThatAreOverMayPrecedeAReadThatFitsEarlier) {
  const HistoryCall put = Call({PutOf("k", "x")}, 0, 55);
  HistoryCall perhaps = Call({Delete("k")}, 20, 30);
  perhaps.fate = OpFate::kOver;
  const HistoryCall gone = Call({Read("k", std::nullopt)}, 40, 50);
  const HistoryCall still_gone = Call({Read("k", std::nullopt)}, 60, 70);
  EXPECT_EQ(JudgeHistory({put, perhaps, gone, still_gone}), Verdict::kValid);
  const HistoryCall there = Call({Read("k", "x")}, 35, 55);
  EXPECT_EQ(JudgeHistory({put, perhaps, gone, there, still_gone}), Verdict::kInvalid);
}

Verdict Counted(std::vector<HistoryCall> calls, uint64_t count, int from, int to) {
  History history;
  for (HistoryCall& call : calls) history.Add(std::move(call));
  HistoryCall scan;
  scan.kind = CallKind::kScan;
  scan.counts.push_back({.from = "a", .to = "d", .count = count});
  scan.Stamp(OpFate::kOk, nanoseconds(from), nanoseconds(to));
  history.Add(std::move(scan));
  return CheckCounts(history).verdict;
}

TEST(CheckCounts, AreOfKeysThatWereThere) {
  const HistoryCall a = Call({PutOf("a", "x")}, 0, 10);
  const HistoryCall b = Call({PutOf("b", "x")}, 0, 10);
  const HistoryCall behind = Call({PutOf("d", "x")}, 0, 10);
  EXPECT_EQ(Counted({a, b, behind}, 2, 20, 30), Verdict::kValid);
  EXPECT_EQ(Counted({a, b, behind}, 1, 20, 30), Verdict::kInvalid);
  EXPECT_EQ(Counted({a, b, behind}, 3, 20, 30), Verdict::kInvalid);
}

TEST(CheckCounts, LeaveOpenWhatChangesMeanwhile) {
  const HistoryCall a = Call({PutOf("a", "x")}, 0, 10);
  const HistoryCall gone = Call({Delete("a")}, 25, 40);
  EXPECT_EQ(Counted({a, gone}, 0, 20, 30), Verdict::kValid);
  EXPECT_EQ(Counted({a, gone}, 1, 20, 30), Verdict::kValid);
  EXPECT_EQ(Counted({a, gone}, 1, 50, 60), Verdict::kValid) << "no read has said that it is away";
  EXPECT_EQ(Counted({a, gone, Call({Read("a", std::nullopt)}, 42, 45)}, 1, 50, 60),
            Verdict::kInvalid);
}

}  // namespace
}  // namespace flotilla::simulation
