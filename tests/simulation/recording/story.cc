#include "tests/simulation/recording/story.h"

#include <algorithm>
#include <sstream>

#include "tests/simulation/recording/recording.h"
#include "tests/simulation/recording/recording_judge.h"

namespace flotilla::simulation {

Story& Story::Tell(int from, int to, const std::string& asked, const std::string& told) {
  const std::string process = R"("process":)" + std::to_string(++calls_);
  const std::string workload = R"(,"workload":")" + workload_ + "\",";
  events_.push_back({from, process + workload + R"("type":"invoke",)" + asked});
  if (!told.empty()) events_.push_back({to, process + workload + told});
  return *this;
}

std::string Story::text() const {
  std::vector<Event> events = events_;
  std::stable_sort(events.begin(), events.end(),
                   [](const Event& a, const Event& b) { return a.time < b.time; });
  std::string text = "{\"format\":\"flotilla-history/1\"}\n";
  for (size_t index = 0; index < events.size(); ++index) {
    text += "{\"index\":" + std::to_string(index) +
            ",\"time\":" + std::to_string(events[index].time) + "," + events[index].members + "}\n";
  }
  return text;
}

absl::StatusOr<RecordingReport> Story::Judge(const std::string& text) {
  std::istringstream lines(text);
  const absl::StatusOr<Recording> recording = ReadRecording(lines, [](size_t) {});
  if (!recording.ok()) return recording.status();
  return JudgeRecording(*recording, [](size_t, size_t) {});
}

}  // namespace flotilla::simulation
