#include "server/core/rest/parameters.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/decimal.h"
#include "base/status_macros.h"
#include "server/core/codec/value_text.h"

namespace flotilla::server {

absl::Status TakeParameters(const HttpQuery& query, const std::vector<std::string>& known,
                            const ParameterTaker& take) {
  for (const auto& [name, text] : query.values) {
    if (std::ranges::count(known, name) == 0) {
      return absl::InvalidArgumentError(absl::StrCat("this request has no parameter \"", name,
                                                     "\", only ", absl::StrJoin(known, ", ")));
    }
    const absl::Status taken = take(name, text);
    if (!taken.ok()) return absl::InvalidArgumentError(absl::StrCat(name, ": ", taken.message()));
  }
  return absl::OkStatus();
}

absl::Status ParseSwitch(const std::string& text, bool& value) {
  return ParseValue(text.empty() ? "true" : text, &value);
}

absl::StatusOr<uint64_t> ParseMillis(const std::string& text) {
  // A Duration has no unit for days and ends after 292 years, but a time to live may be longer.
  constexpr int64_t kYearMs = int64_t{365} * 86'400'000;
  constexpr Unit kUnits[] = {
      {"d", 86'400'000}, {"h", 3'600'000}, {"m", 60'000}, {"s", 1'000}, {"ms", 1}};
  const int64_t millis = ParseQuantity(text, kUnits).value_or(0);
  if (millis > (text.ends_with('d') ? 0 : kYearMs)) return static_cast<uint64_t>(millis);
  Duration time{0};
  FLOTILLA_RETURN_IF_ERROR(ParseValue(text, &time));
  if (time <= Duration(0)) return absl::InvalidArgumentError("it must be more than 0");
  return static_cast<uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(time).count());
}

}  // namespace flotilla::server
