// check_history FILE  judges what clients were told in a run: docs/history-format.md
//
// Says on stderr how far it is. The last line on stdout is JSON: the verdict, and what is wrong
// with which operations. Exits with 0 when every answer has an explanation, 1 when one has none, 3
// when some could not be judged, 2 when the file is no history or on bad usage.
#include <chrono>
#include <cstdio>
#include <fstream>
#include <string>

#include "CLI/CLI.hpp"
#include "tests/simulation/recording/recording.h"
#include "tests/simulation/recording/recording_judge.h"

namespace flotilla::simulation {
namespace {

constexpr int kBadInput = 2;

// Speaks now and then, and only of what takes long.
class Progress {
 public:
  void Say(const char* what, size_t done, size_t all = 0) {
    // Clocks are slower than lines.
    if (++calls_ % kCallsPerLook != 0 && all == 0) return;
    const auto now = std::chrono::steady_clock::now();
    if (now - last_ < std::chrono::seconds(1)) return;
    last_ = now;
    const std::string of_all = all == 0 ? "" : " of " + std::to_string(all);
    std::fprintf(stderr, "%s: %zu%s\n", what, done, of_all.c_str());
  }

 private:
  static constexpr size_t kCallsPerLook = 1024;
  size_t calls_ = 0;
  std::chrono::steady_clock::time_point last_ = std::chrono::steady_clock::now();
};

int ExitCodeOf(Verdict verdict) {
  switch (verdict) {
    case Verdict::kValid:
      return 0;
    case Verdict::kInvalid:
      return 1;
    case Verdict::kUnknown:
      return 3;
  }
  return 3;
}

int Refuse(const std::string& path, const std::string& why) {
  std::fprintf(stderr, "check_history: %s: %s\n", path.c_str(), why.c_str());
  return kBadInput;
}

int Main(int argc, char** argv) {
  CLI::App app("Judges what clients of Flotilla were told in a run.");
  std::string path;
  app.add_option("file", path, "the history: docs/history-format.md")->required();
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? 0 : kBadInput;
  }
  std::ifstream file(path);
  if (!file) return Refuse(path, "it cannot be read");
  Progress progress;
  const auto recording = ReadRecording(
      file, [&progress](size_t events) { progress.Say("events that were read", events); });
  if (!recording.ok()) return Refuse(path, std::string(recording.status().message()));
  const auto report = JudgeRecording(*recording, [&progress](size_t done, size_t all) {
    progress.Say("hash slots that were judged", done, all);
  });
  if (!report.ok()) return Refuse(path, std::string(report.status().message()));
  std::printf("%s\n", ToJson(*report).c_str());
  return ExitCodeOf(report->verdict);
}

}  // namespace
}  // namespace flotilla::simulation

int main(int argc, char** argv) { return flotilla::simulation::Main(argc, argv); }
