// A history as its file tells it (docs/history-format.md): the calls of clients, each with its
// answer. What they mean is for others to say (history_reader.h).
#ifndef FLOTILLA_TESTS_SIMULATION_RECORDING_RECORDING_H_
#define FLOTILLA_TESTS_SIMULATION_RECORDING_RECORDING_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <istream>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/clock.h"
#include <nlohmann/json.hpp>

namespace flotilla::simulation {

// Whose members stay in their order.
using RecordedJson = nlohmann::ordered_json;

struct RecordedCall {
  enum class End : uint8_t { kOk, kFail, kInfo };

  std::string workload;
  std::string f;
  std::string key;  // as it was sent; empty: it names none
  uint64_t process = 0;
  RecordedJson argument;
  Duration invoked{};
  size_t invoked_as = 0;  // the index of the event

  // Without an answer, the end is unknown.
  End end = End::kInfo;
  Duration completed{};
  std::optional<size_t> completed_as;
  RecordedJson value;
  std::string error;
  uint64_t version = 0;  // 0: it tells none
  // Null, or an object with those other fields of the answer that matter to checkers.
  RecordedJson more;

  std::string read;  // the consistency that was asked for; empty: linearizable
  std::optional<double> staleness_ms;
  // Of who looks into the store itself: only for those to whom clients tell too little.
  bool witness = false;
  bool page = false;  // of a scan: all came in one page
};

struct Recording {
  size_t value_bytes_max = 1 << 20;
  // In the order of their invocations.
  std::vector<RecordedCall> calls;
};

// `progress` hears after each event how many there were. INVALID_ARGUMENT, with the number of the
// line, for what is no history.
absl::StatusOr<Recording> ReadRecording(std::istream& lines,
                                        const std::function<void(size_t)>& progress);

// The error of what line `index` of the events is about.
absl::Status BadEvent(size_t index, const std::string& what);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_RECORDING_RECORDING_H_
