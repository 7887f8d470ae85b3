// The port through which a node continues the trace of a sampled request, for the work that does
// not pass its own gateway: requests that peers have forwarded, and the steps of transactions.
#ifndef FLOTILLA_NODE_API_REQUEST_TRACER_H_
#define FLOTILLA_NODE_API_REQUEST_TRACER_H_

#include <string_view>

#include "node/api/request.h"

namespace flotilla::node {

// Runs on the node's executor.
class RequestTracer {
 public:
  virtual ~RequestTracer() = default;

  // If the request is sampled, these start a span, make it the parent in `context`, and wrap `done`
  // so that it ends the span. `name` must be a string literal.
  virtual void Continue(std::string_view name, RequestContext& context, WriteDone& done) = 0;
  virtual void Continue(std::string_view name, RequestContext& context, ReadDone& done) = 0;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_API_REQUEST_TRACER_H_
