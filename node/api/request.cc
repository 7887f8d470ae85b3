#include "node/api/request.h"

#include <algorithm>

#include "node/api/authorizer.h"

namespace flotilla::node {

RequestContext NodeRequestUntil(MonoTime deadline) {
  return {.principal = std::string(kNodePrincipal), .deadline = deadline};
}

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
