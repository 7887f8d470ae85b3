#include "chaos/programs/answers.h"

#include <utility>

namespace flotilla::chaos {

Json ElementsOf(const std::string& list) {
  Json elements = Json::array();
  for (size_t begin = 0; begin < list.size();) {
    const size_t end = list.find(kListEnd, begin);
    if (end == std::string::npos) break;
    elements.push_back(list.substr(begin, end - begin));
    begin = end + 1;
  }
  return elements;
}

Json Ok(Json value, uint64_t version) {
  Json answer = {{"type", "ok"}, {"value", std::move(value)}};
  if (version != 0) answer["version"] = version;
  return answer;
}

Json Ok(Json value, const std::vector<MutationResult>& results) {
  Json answer = Ok(std::move(value));
  answer["versions"] = Json::array();
  for (const MutationResult& result : results) {
    answer["versions"].push_back(result.version != 0 ? Json(result.version) : Json());
  }
  return answer;
}

Json Ok(Json value, const std::vector<std::optional<Entry>>& rows) {
  Json answer = Ok(std::move(value));
  answer["versions"] = Json::array();
  for (const std::optional<Entry>& row : rows) {
    answer["versions"].push_back(row.has_value() ? Json(row->version) : Json());
  }
  return answer;
}

Json Failure(std::string error) { return {{"type", "fail"}, {"error", std::move(error)}}; }

Json FailureOf(const Status& status) {
  std::string error(ToString(status.code()));
  if (!status.reason().empty()) error += ' ' + status.reason();
  return Failure(std::move(error));
}

Json FailureOfWrite(const Status& status) {
  Json failure = FailureOf(status);
  if (status.outcome() != Outcome::kNotApplied) failure["type"] = "info";
  return failure;
}

}  // namespace flotilla::chaos
