// Asks all nodes of the cluster for their reports, while somebody looks at the console. However
// many look, each node is asked at most twice a second.
#ifndef FLOTILLA_SERVER_NETWORK_CONSOLE_SURVEY_H_
#define FLOTILLA_SERVER_NETWORK_CONSOLE_SURVEY_H_

#include <functional>
#include <memory>
#include <vector>

#include "server/network/console/reporter.h"
#include "server/network/console/status_json.h"
#include "server/network/peer/peer_environment.h"

namespace flotilla::server {

// Lives on the node's executor.
class Survey {
 public:
  // This node's own answer comes first.
  using Answers = std::shared_ptr<const std::vector<NodeAnswer>>;

  // Both outlive the survey, which outlives the calls that `peers` counts.
  static std::unique_ptr<Survey> Create(Reporter& reporter, PeerEnvironment& peers);
  virtual ~Survey() = default;

  // `done` runs at once, or within two seconds.
  virtual void Take(std::function<void(const Answers&)> done) = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_CONSOLE_SURVEY_H_
