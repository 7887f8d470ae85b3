#include "tests/simulation/recording/finding_words.h"

#include <algorithm>
#include <vector>

#include "tests/simulation/history/history_text.h"
#include "tests/simulation/recording/recorded_fields.h"
#include "tests/simulation/recording/scan_reports.h"

namespace flotilla::simulation {

namespace {

constexpr size_t kLongest = 160;  // of a question or an answer, in bytes

bool IsCalculated(const Operation& op) {
  return op.kind == OpKind::kIncrement || op.kind == OpKind::kAppend;
}

bool Changes(const Operation& op) {
  return op.kind != OpKind::kRead && op.kind != OpKind::kCount && op.held;
}

std::vector<const HistoryCall*> WritersOf(const History::Calls& calls, const Operation& seen) {
  std::vector<const HistoryCall*> writers;
  for (const HistoryCall& call : calls) {
    for (const auto* side : {&call.operations, &call.otherwise}) {
      const bool writes = std::any_of(side->begin(), side->end(), [&seen](const Operation& op) {
        const bool whole = op.kind == OpKind::kWrite || op.kind == OpKind::kCas;
        return whole && op.key == seen.key && op.argument == *seen.value;
      });
      if (writes) writers.push_back(&call);
    }
  }
  return writers;
}

// Why nobody can have read this value then; empty: somebody could.
std::string WhyUnreadable(const History::Calls& calls, const HistoryCall& reader) {
  for (const Operation& read : reader.operations) {
    const bool calculated = std::any_of(calls.begin(), calls.end(), [](const HistoryCall& call) {
      return std::any_of(call.operations.begin(), call.operations.end(), IsCalculated);
    });
    const bool is_value = read.kind == OpKind::kRead && !read.keys_only && read.value.has_value();
    if (!is_value || calculated) continue;
    const std::vector<const HistoryCall*> writers = WritersOf(calls, read);
    const auto all = [&writers](const auto& is) {
      return std::all_of(writers.begin(), writers.end(), is);
    };
    if (writers.empty()) return "Nobody ever wrote that.";
    if (all([](const HistoryCall* call) { return call->fate == OpFate::kFail; })) {
      return "Whoever wrote that was told that it had failed.";
    }
    if (all([&](const HistoryCall* call) { return call->invoked > reader.completed; })) {
      return "That was written only later.";
    }
  }
  return "";
}

const HistoryCall* LastWriteBefore(const History::Calls& calls, const HistoryCall& one) {
  const HistoryCall* last = nullptr;
  for (const HistoryCall& call : calls) {
    const bool is_before = call.fate == OpFate::kOk && call.completed < one.invoked;
    if (!is_before || !std::any_of(call.ran().begin(), call.ran().end(), Changes)) continue;
    if (last == nullptr || call.completed > last->completed) last = &call;
  }
  return last;
}

// Only what it says of the keys that matter.
std::string DescribeScan(const RecordedCall& scan, const HistoryCall& reads) {
  std::string text = "process " + std::to_string(scan.process) + ": " + scan.f;
  for (const Operation& read : reads.operations) {
    text += (read.value.has_value() ? " finds " : " misses ") + EncodeText(read.key);
  }
  return text;
}

}  // namespace

std::string Describe(const RecordedCall& call) {
  std::string text = "process " + std::to_string(call.process) + ": " + call.f;
  if (!call.key.empty()) text += " " + call.key;
  if (!call.argument.is_null()) text += " " + RecordedFields::Brief(call.argument, kLongest);
  if (!call.completed_as.has_value()) return text + " without an answer";
  switch (call.end) {
    case RecordedCall::End::kOk: {
      const bool is_echo = call.value == call.argument && !call.argument.is_null();
      text += " -> " + (is_echo ? "ok" : RecordedFields::Brief(call.value, kLongest));
      break;
    }
    case RecordedCall::End::kFail:
      text += " -> failed";
      break;
    case RecordedCall::End::kInfo:
      text += " -> nobody knows";
      break;
  }
  if (call.version != 0) text += " (version " + std::to_string(call.version) + ")";
  return text;
}

std::string Explain(const Recording& recording, const History::Calls& calls, size_t wrong) {
  const HistoryCall& call = calls[wrong];
  const RecordedCall& recorded = recording.calls[call.recorded];
  std::string text = (IsScan(recorded) ? DescribeScan(recorded, call) : Describe(recorded)) + ". ";
  const std::string why = WhyUnreadable(calls, call);
  const HistoryCall* const write = LastWriteBefore(calls, call);
  if (!why.empty()) {
    text += why;
  } else if (call.fate == OpFate::kFail) {
    text += "What others were told can only be if it happened.";
  } else if (write != nullptr) {
    text += "The last change that ended before was that of " +
            Describe(recording.calls[write->recorded]) + ".";
  } else {
    text += "Nothing had been changed before.";
  }
  return text;
}

}  // namespace flotilla::simulation
