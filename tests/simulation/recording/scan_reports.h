// What scans tell of keys. A scan is of no single moment: it tells of each key as it was at some
// moment between its beginning and its end, misses none that was there all that time, and repeats
// none. A page of one is more: its keys that share a hash slot are of one state.
#ifndef FLOTILLA_TESTS_SIMULATION_RECORDING_SCAN_REPORTS_H_
#define FLOTILLA_TESTS_SIMULATION_RECORDING_SCAN_REPORTS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "tests/simulation/history/history.h"
#include "tests/simulation/recording/history_reader.h"
#include "tests/simulation/recording/recorded_fields.h"
#include "tests/simulation/recording/recording.h"

namespace flotilla::simulation {

inline bool IsScan(const RecordedCall& call) { return call.f == "scan" || call.f == "read-all"; }

class ScanReport {
 public:
  // Of a scan with an answer, by its number in the recording, which outlives the report. Errors are
  // those of HistoryReader::Read.
  static absl::StatusOr<ScanReport> Read(const Recording& recording, const HistoryReader& reader,
                                         size_t number);

  const RecordedCall& call() const { return *call_; }
  // The range of which it tells every key; empty: there is no bound.
  const std::string& from() const { return from_; }
  const std::string& to() const { return to_; }
  // What no history is needed for to see that it is wrong; empty: nothing.
  const std::string& defect() const { return defect_; }

  struct Row {
    std::string key;
    std::optional<std::string> value;  // none: it was not asked for
    uint64_t version = 0;              // 0: not told
    uint64_t created_version = 0;
  };
  // Ascending by key.
  const std::vector<Row>& rows() const { return rows_; }

  bool Covers(const std::string& key) const { return key >= from_ && (to_.empty() || key < to_); }
  // What it tells of a key that it covers.
  Operation ReadOf(const std::string& key) const;
  // That, for some keys, as a call of one moment.
  HistoryCall ReadsOf(const std::set<std::string>& keys) const;

 private:
  void TakeElements(RecordedFields& fields);
  void TakeRows(RecordedFields& fields);
  // Looks for defects first.
  void Sort(bool reverse);

  const RecordedCall* call_ = nullptr;
  size_t number_ = 0;
  std::string from_;
  std::string to_;
  std::string defect_;
  std::vector<Row> rows_;
};

// Adds to the calls on one key what scans of several pages tell of it: as many reads as make a
// difference. Between two changes of a key all that see the same are one.
void AddScans(const std::vector<const ScanReport*>& scans, const std::string& key,
              History::Calls& calls);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_RECORDING_SCAN_REPORTS_H_
