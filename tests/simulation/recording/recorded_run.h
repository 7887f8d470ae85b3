// A run of the chaos suite as a correct store would have answered it: many processes at a few keys
// at the same time, answers that get lost, and writes of which nobody knows and that come late.
#ifndef FLOTILLA_TESTS_SIMULATION_RECORDING_RECORDED_RUN_H_
#define FLOTILLA_TESTS_SIMULATION_RECORDING_RECORDED_RUN_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/random.h"
#include <nlohmann/json.hpp>

namespace flotilla::simulation {

class RecordedRun {
 public:
  using Json = nlohmann::ordered_json;

  struct Options {
    uint64_t lost_percent = 0;  // of answers; half of those calls happen, perhaps much later
  };
  RecordedRun(uint64_t seed, const Options& options) : random_(seed), options_(options) {}

  // So many calls to the keys of a new tag, by so many processes at a time. The workload is
  // "register", "counter", "append", "bank", "set" or "batch".
  void Add(const std::string& workload, size_t calls, size_t processes);

  // All lines of the file.
  std::string text() const;

 private:
  struct Row {
    std::string value;
    uint64_t version = 0;
  };
  struct Call {
    uint64_t process = 0;
    std::string f;
    std::string key;
    Json argument;
    Json answer;  // the members that its event has beside these
    int steps_left = 1;
    std::vector<Row> seen;  // by a transfer
  };

  void At(Duration time, std::function<void()> what) { agenda_.emplace(time, std::move(what)); }
  Duration Soon() { return std::chrono::microseconds(random_.Between(50, 500)); }

  void Begin(uint64_t process);
  void Step(const std::shared_ptr<Call>& call, bool lost);
  void End(const Call& call);
  void Note(const Call& call, const Json& members);

  Call Draw();
  void Execute(Call& call);
  void Transfer(Call& call);
  void ScanHalf(Call& call);
  void Swap(Call& call);
  void Write(const std::string& key, std::string value);
  Json ValueOf(const std::string& key) const;
  std::string NewValue() { return std::to_string(++last_value_); }

  Random random_;
  const Options options_;
  uint64_t last_process_ = 0;
  uint64_t last_value_ = 0;
  std::vector<std::pair<Duration, Json>> events_;

  // Of the tag whose calls are made.
  std::string workload_;
  std::string tag_;
  size_t calls_left_ = 0;
  std::map<std::string, Row> rows_;
  uint64_t revision_ = 0;
  Duration now_{};
  std::multimap<Duration, std::function<void()>> agenda_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_RECORDING_RECORDED_RUN_H_
