#include "tests/simulation/recording/recording_report.h"

#include <array>
#include <string_view>

#include <nlohmann/json.hpp>

namespace flotilla::simulation {

namespace {

using ReportJson = nlohmann::ordered_json;

int RankOf(Verdict verdict) {
  static constexpr std::array<int, 3> kRanks = {0, 2, 1};
  return kRanks[static_cast<size_t>(verdict)];
}

std::string_view VerdictName(Verdict verdict) {
  static constexpr std::array<std::string_view, 3> kNames = {"valid", "invalid", "unknown"};
  return kNames[static_cast<size_t>(verdict)];
}

}  // namespace

void Worsen(Verdict& verdict, Verdict by) {
  if (RankOf(by) > RankOf(verdict)) verdict = by;
}

std::string ToJson(const RecordingReport& report) {
  ReportJson json = {{"verdict", VerdictName(report.verdict)},
                     {"operations", report.operations},
                     {"unknown_keys", report.unknown_keys},
                     {"workloads", ReportJson::object()},
                     {"findings", ReportJson::array()}};
  for (const auto& [name, workload] : report.workloads) {
    json["workloads"][name] = {{"verdict", VerdictName(workload.verdict)},
                               {"keys", workload.keys},
                               {"unknown_keys", workload.unknown_keys}};
  }
  for (const Finding& finding : report.findings) {
    json["findings"].push_back({{"workload", finding.workload},
                                {"checker", finding.checker},
                                {"verdict", VerdictName(finding.verdict)},
                                {"key", finding.key},
                                {"reason", finding.reason},
                                {"events", finding.events},
                                {"begin", finding.begin.count()},
                                {"end", finding.end.count()}});
  }
  // A key may be cut off in the middle of a letter.
  return json.dump(-1, ' ', /*ensure_ascii=*/false, ReportJson::error_handler_t::replace);
}

}  // namespace flotilla::simulation
