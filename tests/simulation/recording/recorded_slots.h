// The calls of a recording by the hash slots that they concern, which are judged one by one.
#ifndef FLOTILLA_TESTS_SIMULATION_RECORDING_RECORDED_SLOTS_H_
#define FLOTILLA_TESTS_SIMULATION_RECORDING_RECORDED_SLOTS_H_

#include <cstddef>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "tests/simulation/history/history.h"
#include "tests/simulation/recording/history_reader.h"
#include "tests/simulation/recording/recording.h"
#include "tests/simulation/recording/scan_reports.h"

namespace flotilla::simulation {

class RecordedSlots {
 public:
  struct Slot {
    std::vector<size_t> calls;  // their numbers, ascending; no scans
    std::vector<size_t> witnesses;
    std::set<std::string> keys;
    // Some call is of several of its keys at one moment. Else each key can be judged by itself.
    bool bound = false;
  };
  // Operations of one name that nobody here can judge.
  struct Riddle {
    std::string reason;
    std::vector<size_t> calls;
  };

  // The recording outlives this. INVALID_ARGUMENT, with the line, when some event is not as the
  // format wants it.
  static absl::StatusOr<RecordedSlots> Of(const Recording& recording);

  // By hash tag.
  const std::map<std::string, Slot>& slots() const { return slots_; }
  const std::vector<ScanReport>& scans() const { return scans_; }
  // Those that may tell of keys of this slot.
  std::vector<const ScanReport*> ScansOf(const std::string& tag) const;
  // By workload and name.
  const std::map<std::pair<std::string, std::string>, Riddle>& riddles() const { return riddles_; }
  // Whether some of these may have changed the slot.
  bool IsRiddled(const std::string& tag) const;

  // What happened in a slot, with what pages saw of it.
  History::Calls CallsOf(const std::string& tag) const;
  History::Calls WitnessesOf(const std::string& tag) const;

  // Everything at once, for checks of several slots; none where nobody has counted their keys.
  History ForCounts() const;

 private:
  explicit RecordedSlots(const Recording& recording) : recording_(&recording), reader_(recording) {}

  absl::Status Add(size_t number);
  absl::Status AddScan(size_t number);
  void Add(const HistoryCall& part);
  // Returns other errors.
  absl::Status NoteRiddle(size_t number, const absl::Status& error);
  History::Calls Read(const std::vector<size_t>& numbers, const std::string& tag) const;

  const Recording* recording_;
  HistoryReader reader_;
  std::map<std::string, Slot> slots_;
  std::vector<ScanReport> scans_;
  // By hash tag, their places in scans_; without one, they are of any.
  std::map<std::string, std::vector<size_t>> scans_by_tag_;
  std::vector<size_t> counts_;
  bool has_pages_ = false;
  std::map<std::pair<std::string, std::string>, Riddle> riddles_;
  std::set<std::string> riddled_tags_;
  std::set<std::string> riddled_workloads_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_RECORDING_RECORDED_SLOTS_H_
