#include "node/api/request.h"

#include <algorithm>

namespace flotilla::node {

MonoTime AnswerBy(MonoTime deadline, MonoTime now, Duration most) {
  constexpr int kShareOfTheWay = 10;
  return deadline - std::clamp((deadline - now) / kShareOfTheWay, Duration(0), most);
}

std::string_view ToString(Outcome outcome) {
  switch (outcome) {
    case Outcome::kNotApplied:
      return "NOT_APPLIED";
    case Outcome::kApplied:
      return "APPLIED";
    case Outcome::kUnknown:
      return "UNKNOWN";
  }
  return "UNKNOWN";
}

}  // namespace flotilla::node
