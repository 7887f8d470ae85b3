// What the calls of a recording mean, as those know it who judge a history.
#ifndef FLOTILLA_TESTS_SIMULATION_RECORDING_HISTORY_READER_H_
#define FLOTILLA_TESTS_SIMULATION_RECORDING_HISTORY_READER_H_

#include <cstddef>
#include <set>
#include <string>

#include "absl/status/statusor.h"
#include "tests/simulation/history/history.h"
#include "tests/simulation/recording/recording.h"

namespace flotilla::simulation {

class HistoryReader {
 public:
  // The recording outlives the reader.
  explicit HistoryReader(const Recording& recording);

  // Of a call that is no scan (scan_reports.h), by its number: its part in each hash slot. None: it
  // says nothing. INVALID_ARGUMENT, with the line, when it is not as the format wants it, and
  // UNIMPLEMENTED when nobody here can judge it.
  absl::StatusOr<History::Calls> Read(size_t number) const;

  // Whether all that is done to the key are reads of a list and changes of its elements.
  bool IsList(const std::string& key) const { return lists_.contains(key); }

 private:
  const Recording& recording_;
  std::set<std::string> lists_;
};

// How old a stale read may be. Where nobody says that it may be of any time.
Duration LagOf(const RecordedCall& call);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_RECORDING_HISTORY_READER_H_
