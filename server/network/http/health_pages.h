// /livez and /readyz. With ?verbose they print one line per check, as Kubernetes' own servers do.
#ifndef FLOTILLA_SERVER_NETWORK_HTTP_HEALTH_PAGES_H_
#define FLOTILLA_SERVER_NETWORK_HTTP_HEALTH_PAGES_H_

#include "server/network/http/http_endpoint.h"
#include "server/network/http/status_board.h"

namespace flotilla::server {

// Whether the process is worth keeping: 200, or 503 when the node's executor has hung.
HttpReply LivePage(const StatusBoard& board, const HttpQuery& query);
// Whether requests should be sent here: 200, or 503. With ?caught_up, a node that has started must
// also have caught up, so that a rolling restart may stop the next one.
HttpReply ReadyPage(const StatusBoard& board, const HttpQuery& query);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_HTTP_HEALTH_PAGES_H_
