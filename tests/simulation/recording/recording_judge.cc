#include "tests/simulation/recording/recording_judge.h"

#include <algorithm>
#include <set>
#include <utility>

#include "tests/simulation/history/failing_window.h"
#include "tests/simulation/history/history_checks.h"
#include "tests/simulation/history/history_text.h"
#include "tests/simulation/recording/finding_words.h"
#include "tests/simulation/recording/marks.h"
#include "tests/simulation/recording/recorded_slots.h"

namespace flotilla::simulation {

namespace {

constexpr size_t kOperationsOfFinding = 20;
// Whoever has so many findings needs no more that are cut short.
constexpr size_t kShortFindingsMax = 50;
constexpr uint64_t kStepsToShorten = 2'000'000;

const char* const kVersions = "versions";
const char* const kLinearizability = "linearizability";
const char* const kCounts = "counts";

class RecordingJudge {
 public:
  RecordingJudge(const Recording& recording, const RecordedSlots& slots)
      : recording_(recording), slots_(slots) {}

  RecordingReport Run(const std::function<void(size_t, size_t)>& progress) {
    for (const RecordedCall& call : recording_.calls) {
      if (call.witness) continue;
      ++report_.operations;
      report_.workloads[call.workload];
    }
    for (const auto& [name, riddle] : slots_.riddles()) NoteRiddle(name.first, riddle);
    for (const ScanReport& scan : slots_.scans()) {
      if (!scan.defect().empty()) NoteDefect(scan);
    }
    size_t done = 0;
    for (const auto& [tag, slot] : slots_.slots()) {
      JudgeSlot(tag, slot);
      progress(++done, slots_.slots().size());
    }
    CheckSums();
    for (const auto& [scan, wrong] : wrong_scans_) {
      if (wrong.other_keys == 0) continue;
      report_.findings[wrong.finding].reason +=
          " It is wrong about " + std::to_string(wrong.other_keys) + " other keys as well.";
    }
    return std::move(report_);
  }

 private:
  // What is judged at once.
  struct Unit {
    std::string name;
    std::set<std::string> keys;
    History::Calls calls;
  };

  Finding& Note(const std::string& workload, std::string checker, Verdict verdict) {
    Worsen(report_.verdict, verdict);
    Worsen(report_.workloads[workload].verdict, verdict);
    Finding& finding = report_.findings.emplace_back();
    finding.workload = workload;
    finding.checker = std::move(checker);
    finding.verdict = verdict;
    return finding;
  }

  void NameEvents(const std::vector<size_t>& calls, Finding& finding) {
    for (const size_t number : calls) {
      const RecordedCall& call = recording_.calls[number];
      finding.events.push_back(call.invoked_as);
      if (call.completed_as.has_value()) finding.events.push_back(*call.completed_as);
    }
    std::sort(finding.events.begin(), finding.events.end());
  }

  void NoteRiddle(const std::string& workload, const RecordedSlots::Riddle& riddle) {
    Finding& finding = Note(workload, kLinearizability, Verdict::kUnknown);
    const RecordedCall& first = recording_.calls[riddle.calls.front()];
    finding.key = first.key;
    finding.reason = riddle.reason + ", calls: " + std::to_string(riddle.calls.size());
    std::set<std::string> others;  // which nobody has asked anything else about
    for (const size_t call : riddle.calls) {
      const std::string key = DecodeText(recording_.calls[call].key);
      if (!slots_.slots().contains(std::string(TagOf(key)))) others.insert(key);
    }
    report_.unknown_keys += others.size();
    report_.workloads[workload].keys += others.size();
    report_.workloads[workload].unknown_keys += others.size();
    const size_t named = std::min(riddle.calls.size(), kOperationsOfFinding);
    NameEvents({riddle.calls.begin(), riddle.calls.begin() + static_cast<ptrdiff_t>(named)},
               finding);
    finding.begin = first.invoked;
    finding.end = recording_.calls[riddle.calls.back()].completed;
  }

  void NoteDefect(const ScanReport& scan) {
    const RecordedCall& call = scan.call();
    Finding& finding = Note(call.workload, kCounts, Verdict::kInvalid);
    finding.key = call.key;
    finding.reason =
        "process " + std::to_string(call.process) + ": " + call.f + ": " + scan.defect();
    finding.events = {call.invoked_as, *call.completed_as};
    finding.begin = call.invoked;
    finding.end = call.completed;
  }

  void JudgeSlot(const std::string& tag, const RecordedSlots::Slot& slot) {
    if (slot.keys.empty() && slot.calls.empty()) return;
    Unit whole{.name = tag, .keys = slot.keys, .calls = slots_.CallsOf(tag)};
    if (slot.keys.size() == 1) whole.name = *slot.keys.begin();
    const std::vector<const ScanReport*> scans = slots_.ScansOf(tag);
    if (slot.bound || slot.keys.size() == 1) {
      for (const std::string& key : slot.keys) AddScans(scans, key, whole.calls);
      JudgeUnit(tag, std::move(whole));
      return;
    }
    std::map<std::string, History::Calls> by_key;
    for (const std::string& key : slot.keys) by_key[key];
    for (const HistoryCall& call : whole.calls) {
      by_key[call.operations.front().key].push_back(call);
    }
    bool all_valid = true;
    for (auto& [key, calls] : by_key) {
      AddScans(scans, key, calls);
      const bool valid = JudgeUnit(tag, {.name = key, .keys = {key}, .calls = std::move(calls)});
      all_valid = all_valid && valid;
    }
    // Writes to all keys of a slot take their versions from one counter.
    if (!all_valid) return;
    Judgement judgement = CheckVersions(whole.calls);
    if (judgement.verdict == Verdict::kValid) return;
    NoteImpossible(std::move(whole), kVersions, std::move(judgement));
  }

  // Returns whether nothing is to be said against it.
  bool JudgeUnit(const std::string& tag, Unit unit) {
    if (unit.calls.empty()) return true;
    std::set<std::string> workloads;
    for (const HistoryCall& call : unit.calls) {
      workloads.insert(recording_.calls[call.recorded].workload);
    }
    for (const std::string& workload : workloads) ++report_.workloads[workload].keys;
    Judgement judgement{.verdict = Verdict::kUnknown};
    const char* checker = kVersions;
    const bool is_riddled = slots_.IsRiddled(tag);
    if (!is_riddled) judgement = CheckVersions(unit.calls);
    if (judgement.verdict == Verdict::kValid) {
      checker = kLinearizability;
      judgement = CheckOrder(tag, unit);
    }
    if (judgement.verdict == Verdict::kUnknown) {
      ++report_.unknown_keys;
      for (const std::string& workload : workloads) {
        ++report_.workloads[workload].unknown_keys;
        Worsen(report_.workloads[workload].verdict, Verdict::kUnknown);
      }
    }
    if (judgement.verdict == Verdict::kValid) return true;
    if (!is_riddled) NoteImpossible(std::move(unit), checker, std::move(judgement));
    return false;
  }

  JudgeOptions Options() const { return {.value_bytes_max = recording_.value_bytes_max}; }

  Judgement CheckOrder(const std::string& tag, Unit& unit) {
    History::Calls with_witnesses;
    for (HistoryCall& witness : slots_.WitnessesOf(tag)) {
      std::erase_if(witness.operations,
                    [&unit](const Operation& read) { return !unit.keys.contains(read.key); });
      if (!witness.operations.empty()) with_witnesses.push_back(std::move(witness));
    }
    const bool has_witnesses = !with_witnesses.empty();
    if (has_witnesses) {
      with_witnesses.insert(with_witnesses.end(), unit.calls.begin(), unit.calls.end());
    }
    MarkValues(unit.calls);
    Judgement judgement = CheckLinearizable(unit.calls, Options());
    // See CheckHistory.
    if (judgement.verdict != Verdict::kUnknown || !has_witnesses) return judgement;
    MarkValues(with_witnesses);
    return CheckLinearizable(with_witnesses, Options());
  }

  // Of what is known to be wrong, or not known, somewhere in these calls.
  void NoteWhole(const Unit& unit, const char* checker, const Judgement& judgement) {
    const RecordedCall& first = recording_.calls[unit.calls.front().recorded];
    Finding& finding = Note(first.workload, checker, judgement.verdict);
    finding.key = EncodeText(unit.name);
    finding.reason = judgement.reason;
    finding.begin = first.invoked;
    for (const HistoryCall& call : unit.calls) {
      finding.begin = std::min(finding.begin, call.invoked);
      finding.end = std::max(finding.end, call.completed);
    }
  }

  void NoteImpossible(Unit unit, const char* checker, Judgement judgement) {
    const bool is_unknown = judgement.verdict == Verdict::kUnknown;
    if (is_unknown || short_findings_ == kShortFindingsMax) {
      return NoteWhole(unit, checker, judgement);
    }
    JudgeOptions options = Options();
    options.steps_max = kStepsToShorten;
    const Judge judge = [&](const History::Calls& calls) {
      return checker == kVersions ? CheckVersions(calls) : CheckLinearizable(calls, options);
    };
    const Impossible found = FirstImpossible(unit.calls, judge, std::move(judgement));
    const HistoryCall& wrong = unit.calls[found.call];
    // One scan may be wrong about all keys that there are.
    if (IsScan(recording_.calls[wrong.recorded])) {
      const auto [same, is_new] =
          wrong_scans_.try_emplace(wrong.recorded, WrongScan{report_.findings.size()});
      if (!is_new) ++same->second.other_keys;
      if (!is_new) return;
    }
    ++short_findings_;
    Finding& finding = Note(recording_.calls[wrong.recorded].workload, checker, Verdict::kInvalid);
    finding.key = EncodeText(unit.name);
    finding.reason = Explain(recording_, unit.calls, found.call);
    if (checker == kVersions) {
      finding.reason = found.judgement.reason.substr(0, found.judgement.reason.find(':')) + ": " +
                       finding.reason;
    }
    const std::vector<size_t> around = Around(unit.calls, found.call, kOperationsOfFinding);
    NameEvents(around, finding);
    finding.begin = wrong.invoked;
    for (const size_t call : around) {
      finding.begin = std::min(finding.begin, recording_.calls[call].invoked);
    }
    finding.end = wrong.completed;
  }

  void CheckSums() {
    const Judgement judgement = CheckCounts(slots_.ForCounts());
    if (judgement.verdict == Verdict::kValid) return;
    const RecordedCall& call = recording_.calls[judgement.recorded];
    Finding& finding = Note(call.workload, kCounts, judgement.verdict);
    finding.reason = judgement.reason;
    finding.events = {call.invoked_as, *call.completed_as};
    finding.begin = call.invoked;
    finding.end = call.completed;
  }

  const Recording& recording_;
  const RecordedSlots& slots_;
  RecordingReport report_;
  size_t short_findings_ = 0;
  struct WrongScan {
    size_t finding = 0;
    size_t other_keys = 0;  // about which it is wrong as well
  };
  std::map<size_t, WrongScan> wrong_scans_;
};

}  // namespace

absl::StatusOr<RecordingReport> JudgeRecording(
    const Recording& recording, const std::function<void(size_t, size_t)>& progress) {
  const absl::StatusOr<RecordedSlots> slots = RecordedSlots::Of(recording);
  if (!slots.ok()) return slots.status();
  return RecordingJudge(recording, *slots).Run(progress);
}

}  // namespace flotilla::simulation
