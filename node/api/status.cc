#include "node/api/status.h"

namespace flotilla::node {

std::string_view ToString(NodePhase phase) {
  switch (phase) {
    case NodePhase::kStarting:
      return "starting";
    case NodePhase::kJoining:
      return "joining";
    case NodePhase::kServing:
      return "serving";
    case NodePhase::kStopping:
      return "stopping";
    case NodePhase::kFailed:
      return "failed";
  }
  return "unknown";
}

}  // namespace flotilla::node
