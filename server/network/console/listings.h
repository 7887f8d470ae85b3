// The console's listings of hot keys, and of leases, locks and watches. They make the same calls as
// the CLI, in the name of the page's user, so the same permissions apply.
#ifndef FLOTILLA_SERVER_NETWORK_CONSOLE_LISTINGS_H_
#define FLOTILLA_SERVER_NETWORK_CONSOLE_LISTINGS_H_

#include "server/core/gateway/gateway.h"
#include "server/core/grpc/relay.h"
#include "server/core/http/guarded_pages.h"

namespace flotilla::server {

// The arguments outlive the handlers.
GuardedHandler HotKeysHandler(Relay& relay);
GuardedHandler CoordinationHandler(Relay& relay, Gateway& gateway);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_CONSOLE_LISTINGS_H_
