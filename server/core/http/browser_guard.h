// Keeps foreign web pages from using a visitor's browser against the node (decision 31).
#ifndef FLOTILLA_SERVER_CORE_HTTP_BROWSER_GUARD_H_
#define FLOTILLA_SERVER_CORE_HTTP_BROWSER_GUARD_H_

#include <set>
#include <string>
#include <string_view>

#include "server/core/http/http_message.h"

namespace flotilla::server {

// The names under which the node expects to be asked. A foreign page can point its own name at the
// node's address (DNS rebinding), but its requests then carry that name. Immutable.
class KnownHosts {
 public:
  // Takes comma-separated names. Numeric addresses and localhost are always known.
  explicit KnownHosts(std::string_view names);

  // Takes the value of a Host header. An empty one is accepted, because every browser sends one.
  bool Accepts(std::string_view host) const;

 private:
  std::set<std::string> names_;
};

// Whether a browser has sent the request for a page of another origin.
bool IsCrossOrigin(const HttpRequest& request);

// Adds the headers that keep a reply out of caches, frames and foreign pages. Unless the reply has
// a content security policy of its own, it may neither run nor load anything.
void Confine(HttpReply& reply);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_HTTP_BROWSER_GUARD_H_
