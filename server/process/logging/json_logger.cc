#include "server/process/logging/json_logger.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <optional>
#include <utility>
#include <variant>

#include "nlohmann/json.hpp"
#include "server/core/codec/value_text.h"

namespace flotilla::server {
namespace {

void AppendPadded(std::string* out, uint64_t number, int digits) {
  const size_t begin = out->size();
  out->append(static_cast<size_t>(digits), '0');
  for (size_t at = out->size(); number > 0 && at > begin; number /= 10) {
    (*out)[--at] = static_cast<char>('0' + number % 10);
  }
}

// Appends "2024-05-01T12:00:00.123456Z". It formats by hand for speed, because the node's executor
// waits for it.
void AppendTimestamp(std::string* out, WallTime time) {
  using std::chrono::floor;
  const auto micros = floor<std::chrono::microseconds>(time.time_since_epoch());
  const auto day = floor<std::chrono::days>(micros);
  const std::chrono::year_month_day date{std::chrono::sys_days(day)};
  const std::chrono::hh_mm_ss clock(micros - day);
  AppendPadded(out, static_cast<uint64_t>(std::max(0, static_cast<int>(date.year()))), 4);
  AppendPadded(&(*out += '-'), static_cast<unsigned>(date.month()), 2);
  AppendPadded(&(*out += '-'), static_cast<unsigned>(date.day()), 2);
  AppendPadded(&(*out += 'T'), static_cast<uint64_t>(clock.hours().count()), 2);
  AppendPadded(&(*out += ':'), static_cast<uint64_t>(clock.minutes().count()), 2);
  AppendPadded(&(*out += ':'), static_cast<uint64_t>(clock.seconds().count()), 2);
  AppendPadded(&(*out += '.'), static_cast<uint64_t>(clock.subseconds().count()), 6);
  *out += 'Z';
}

// Invalid UTF-8 becomes U+FFFD, so a log line is always valid JSON.
void AppendQuoted(std::string* out, std::string_view text) {
  const auto is_plain = [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; };
  if (std::ranges::all_of(text, is_plain)) {
    (*out += '"').append(text) += '"';
    return;
  }
  using Json = nlohmann::json;
  *out += Json(std::string(text)).dump(-1, ' ', false, Json::error_handler_t::replace);
}

void AppendValue(std::string* out, const decltype(LogField::value)& value) {
  struct Visitor {
    std::string* out;
    void operator()(bool v) const { *out += v ? "true" : "false"; }
    void operator()(int64_t v) const { *out += std::to_string(v); }
    void operator()(uint64_t v) const { *out += std::to_string(v); }
    void operator()(double v) const { *out += std::isfinite(v) ? std::to_string(v) : "null"; }
    void operator()(const std::string& v) const { AppendQuoted(out, v); }
  };
  std::visit(Visitor{out}, value);
}

std::string LineOf(WallTime time, NodeId node, LogLevel level, std::string_view event,
                   std::initializer_list<LogField> fields, bool (*is_shown)(const LogField&),
                   std::optional<uint64_t> left_out = std::nullopt) {
  std::string line;
  line.reserve(256);
  line += R"({"ts":")";
  AppendTimestamp(&line, time);
  line.append(R"(","level":")").append(ToString(level));
  line.append(R"(","node":)").append(flotilla::ToString(node));
  AppendQuoted(&line.append(R"(,"event":)"), event);
  for (const LogField& field : fields) {
    AppendQuoted(&(line += ','), field.name);
    line += ':';
    if (is_shown(field)) {
      AppendValue(&line, field.value);
    } else {
      line += R"json("(withheld)")json";
    }
  }
  if (left_out.has_value()) line.append(R"(,"left_out":)").append(std::to_string(*left_out));
  line += "}\n";
  return line;
}

bool AnyField(const LogField&) { return true; }

}  // namespace

JsonLogger::JsonLogger(Clock& clock, NodeId node, LogLevel least, int descriptor)
    : clock_(clock),
      node_(node),
      least_(least),
      writer_(descriptor, {.describe_loss = [this](uint64_t lines) {
                return JsonLine(clock_.WallNow(), node_, LogLevel::kWarning, "log_lines_lost",
                                {{"lines", lines}});
              }}) {}

void JsonLogger::Write(LogLevel level, std::string_view event,
                       std::initializer_list<LogField> fields) {
  std::optional<uint64_t> left_out;
  if (RepeatedEvents::IsLimited(level, event)) {
    left_out = repeated_.Admit(event, fields, clock_.Now());
    if (!left_out.has_value()) return;
  }
  const WallTime now = clock_.WallNow();
  std::string line = LineOf(now, node_, level, event, fields, AnyField, left_out);
  recent_.Add(level, std::ranges::all_of(fields, MayBeShared)
                         ? line
                         : LineOf(now, node_, level, event, fields, MayBeShared, left_out));
  writer_.Write(std::move(line));
}

std::string JsonLine(WallTime time, NodeId node, LogLevel level, std::string_view event,
                     std::initializer_list<LogField> fields) {
  return LineOf(time, node, level, event, fields, AnyField);
}

}  // namespace flotilla::server
