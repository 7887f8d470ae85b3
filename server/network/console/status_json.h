// The bodies of /v1/cluster and /v1/slow-requests (docs/console.md). Thread-safe.
#ifndef FLOTILLA_SERVER_NETWORK_CONSOLE_STATUS_JSON_H_
#define FLOTILLA_SERVER_NETWORK_CONSOLE_STATUS_JSON_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace flotilla::console::v1 {
class NodeReport;
}  // namespace flotilla::console::v1

namespace flotilla::server {

struct NodeAnswer {
  uint64_t node_id = 0;
  std::string client_address;
  std::shared_ptr<const console::v1::NodeReport> report;  // null: the node gave none
  std::string why_silent;
};

// What the page needs to know besides the cluster.
struct Viewer {
  std::string user;
  bool serves_keys = false;
  std::string ticket;  // empty: none was issued (server/core/http/login_tickets.h)
};

// The first answer is this node's own.
std::string ClusterJson(const std::vector<NodeAnswer>& answers, const Viewer& viewer);
std::string SlowRequestsJson(uint64_t node_id, double threshold_ms,
                             const console::v1::NodeReport& report);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_CONSOLE_STATUS_JSON_H_
