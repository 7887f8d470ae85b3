// What is to be said against a recorded run.
#ifndef FLOTILLA_TESTS_SIMULATION_RECORDING_RECORDING_REPORT_H_
#define FLOTILLA_TESTS_SIMULATION_RECORDING_RECORDING_REPORT_H_

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "base/clock.h"
#include "tests/simulation/history/linearizability.h"

namespace flotilla::simulation {

struct Finding {
  std::string workload;
  std::string checker;
  Verdict verdict = Verdict::kValid;
  std::string key;
  std::string reason;
  std::vector<size_t> events;  // indexes, ascending
  Duration begin{};
  Duration end{};
};

struct WorkloadReport {
  Verdict verdict = Verdict::kValid;
  // Where calls are of several keys at one moment, these count as one.
  size_t keys = 0;
  size_t unknown_keys = 0;
};

struct RecordingReport {
  Verdict verdict = Verdict::kValid;  // the worst of all
  size_t operations = 0;
  size_t unknown_keys = 0;
  std::map<std::string, WorkloadReport> workloads;
  std::vector<Finding> findings;
};

// Valid is the best, and invalid is worse than unknown.
void Worsen(Verdict& verdict, Verdict by);

// As one line of JSON.
std::string ToJson(const RecordingReport& report);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_RECORDING_RECORDING_REPORT_H_
