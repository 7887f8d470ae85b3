// A short history, told in the words of docs/history-format.md.
#ifndef FLOTILLA_TESTS_SIMULATION_RECORDING_STORY_H_
#define FLOTILLA_TESTS_SIMULATION_RECORDING_STORY_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "tests/simulation/recording/recording_report.h"

namespace flotilla::simulation {

class Story {
 public:
  // Of all its calls that do not name another.
  explicit Story(std::string workload = "register") : workload_(std::move(workload)) {}

  // A call of a process of its own: the members of its question and of its answer, as in
  // ("f":"write","key":"k","value":"a") and ("type":"ok","value":"a"). Without one, none came.
  Story& Tell(int from, int to, const std::string& asked, const std::string& told = "");

  // All lines of the file.
  std::string text() const;
  absl::StatusOr<RecordingReport> Judge() const { return Judge(text()); }
  static absl::StatusOr<RecordingReport> Judge(const std::string& text);
  Verdict verdict() const { return Judge().value().verdict; }

 private:
  struct Event {
    int time = 0;
    std::string members;
  };
  std::string workload_;
  int calls_ = 0;
  std::vector<Event> events_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_RECORDING_STORY_H_
