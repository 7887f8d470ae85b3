#include "tests/simulation/recording/recording.h"

#include <map>
#include <string_view>
#include <utility>

namespace flotilla::simulation {

namespace {

using Json = RecordedJson;

constexpr std::string_view kFormat = "flotilla-history/1";
// Events begin in the second line, with index 0.
constexpr size_t kFirstEventLine = 2;

absl::Status BadLine(size_t number, const std::string& what) {
  return absl::InvalidArgumentError("line " + std::to_string(number) + ": " + what);
}

std::optional<RecordedCall::End> EndNamed(std::string_view type) {
  if (type == "ok") return RecordedCall::End::kOk;
  if (type == "fail") return RecordedCall::End::kFail;
  if (type == "info") return RecordedCall::End::kInfo;
  return std::nullopt;
}

// One event; remembers the first thing that is wrong with it.
class Fields {
 public:
  explicit Fields(Json& event) : event_(event) {}

  const std::string& problem() const { return problem_; }

  uint64_t Number(const char* name) {
    const auto field = event_.find(name);
    if (field != event_.end() && field->is_number_unsigned()) return field->get<uint64_t>();
    return Complain(name, field == event_.end(), "is no whole number"), 0;
  }
  // Empty where it is absent, unless it is `required`.
  std::string Text(const char* name, bool required = false) {
    const auto field = event_.find(name);
    const bool absent = field == event_.end() || field->is_null();
    if (absent && !required) return "";
    if (!absent && field->is_string()) return field->get<std::string>();
    return Complain(name, absent, "is no text"), "";
  }
  Json Take(const char* name) {
    const auto field = event_.find(name);
    return field == event_.end() ? Json() : std::move(*field);
  }
  bool Has(const char* name) const { return event_.contains(name); }
  bool IsSet(const char* name) const {
    const auto field = event_.find(name);
    return field != event_.end() && *field == true;
  }

 private:
  void Complain(const char* name, bool absent, const char* what) {
    if (!problem_.empty()) return;
    problem_ = '"' + std::string(name) + "\" " + (absent ? "is missing" : what);
  }

  Json& event_;
  std::string problem_;
};

class Pairing {
 public:
  // Takes what the event tells; returns what is wrong with it, or nothing.
  std::string Take(Json& event) {
    if (!event.is_object()) return "it is no object";
    Fields fields(event);
    const uint64_t index = fields.Number("index");
    const Duration time = std::chrono::nanoseconds(fields.Number("time"));
    const std::string type = fields.Text("type", true);
    if (!fields.problem().empty()) return fields.problem();
    if (index != events_) {
      return "its index is " + std::to_string(index) + " and not " + std::to_string(events_);
    }
    ++events_;
    if (fields.Has("process") && event["process"] == "nemesis") return "";
    const uint64_t process = fields.Number("process");
    if (!fields.problem().empty()) return fields.problem();
    if (type == "invoke") return Invoke(process, index, time, fields);
    const std::optional<RecordedCall::End> end = EndNamed(type);
    if (!end.has_value()) return "there is no type \"" + type + '"';
    return Complete(process, index, time, *end, fields);
  }

  std::vector<RecordedCall> TakeCalls() { return std::move(calls_); }

 private:
  std::string Invoke(uint64_t process, size_t index, Duration time, Fields& fields) {
    if (open_.contains(process)) {
      return "process " + std::to_string(process) + " asks before it has an answer";
    }
    RecordedCall call;
    call.workload = fields.Text("workload");
    call.f = fields.Text("f", true);
    call.key = fields.Text("key");
    call.process = process;
    call.argument = fields.Take("value");
    call.invoked = call.completed = time;
    call.invoked_as = index;
    call.read = fields.Text("read");
    call.witness = fields.IsSet("witness");
    call.page = fields.IsSet("page");
    if (!fields.problem().empty()) return fields.problem();
    open_[process] = calls_.size();
    calls_.push_back(std::move(call));
    return "";
  }

  std::string Complete(uint64_t process, size_t index, Duration time, RecordedCall::End end,
                       Fields& fields) {
    const auto open = open_.find(process);
    if (open == open_.end()) {
      return "an answer to process " + std::to_string(process) + ", which has asked nothing";
    }
    RecordedCall& call = calls_[open->second];
    open_.erase(open);
    if (time < call.invoked) return "an answer that is older than its question";
    call.end = end;
    call.completed = time;
    call.completed_as = index;
    if (end == RecordedCall::End::kOk) call.value = fields.Take("value");
    call.error = fields.Text("error");
    const Json version = fields.Take("version");
    if (!version.is_null() && !version.is_number_unsigned()) return "\"version\" is no number";
    if (version.is_number_unsigned()) call.version = version.get<uint64_t>();
    const Json staleness = fields.Take("staleness_ms");
    if (!staleness.is_null() && !staleness.is_number()) return "\"staleness_ms\" is no number";
    if (staleness.is_number()) call.staleness_ms = staleness.get<double>();
    for (const char* name :
         {"created", "found", "held", "next", "over", "refused", "results", "versions"}) {
      if (fields.Has(name)) call.more[name] = fields.Take(name);
    }
    return fields.problem();
  }

  size_t events_ = 0;
  std::vector<RecordedCall> calls_;
  std::map<uint64_t, size_t> open_;  // by process
};

absl::StatusOr<Recording> ReadHeader(std::istream& lines) {
  std::string line;
  std::getline(lines, line);
  const Json header = Json::parse(line, nullptr, /*allow_exceptions=*/false);
  if (!header.is_object() || !header.contains("format") || header["format"] != kFormat) {
    return BadLine(1, "no history begins so: it lacks \"format\":\"" + std::string(kFormat) + '"');
  }
  Recording recording;
  const auto limit = header.find("value_bytes_max");
  if (limit != header.end() && limit->is_number_unsigned()) {
    recording.value_bytes_max = limit->get<size_t>();
  }
  return recording;
}

}  // namespace

absl::Status BadEvent(size_t index, const std::string& what) {
  return BadLine(index + kFirstEventLine, what);
}

absl::StatusOr<Recording> ReadRecording(std::istream& lines,
                                        const std::function<void(size_t)>& progress) {
  absl::StatusOr<Recording> recording = ReadHeader(lines);
  if (!recording.ok()) return recording;
  Pairing pairing;
  size_t events = 0;
  for (std::string line; std::getline(lines, line); ++events) {
    Json event = Json::parse(line, nullptr, /*allow_exceptions=*/false);
    if (event.is_discarded()) {
      return BadEvent(events, lines.eof() ? "it is cut off in the middle" : "it is no JSON");
    }
    const std::string problem = pairing.Take(event);
    if (!problem.empty()) return BadEvent(events, problem);
    progress(events + 1);
  }
  recording->calls = pairing.TakeCalls();
  return recording;
}

}  // namespace flotilla::simulation
