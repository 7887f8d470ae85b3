// Runs the calls that span shards: starts their parts and gathers the answers. A call ends only
// after all its parts have ended, so no part runs after the caller has the result.
#ifndef FLOTILLA_CLIENT_FANOUT_FAN_OUT_RUNNER_H_
#define FLOTILLA_CLIENT_FANOUT_FAN_OUT_RUNNER_H_

#include <cstddef>
#include <list>
#include <memory>

#include "client/calls/operation.h"
#include "client/fanout/fan_out.h"
#include "client/routing/route_table.h"
#include "flotilla/status.h"

namespace flotilla::client {

class FanOutRunner {
 public:
  class Host {
   public:
    virtual const RouteTable& Routes() const = 0;
    // The host ends the part by the part's own deadline.
    virtual void StartPart(Call part) = 0;
    virtual void EndFanOut(Call call, StatusOr<Result> result) = 0;

   protected:
    ~Host() = default;
  };

  // The host outlives this object, which outlives all parts.
  explicit FanOutRunner(Host& host) : host_(host) {}

  // Requires NeedsFanOut(call.operation).
  void Begin(Call call);

 private:
  struct Running {
    Call call;
    std::unique_ptr<FanOut> fan_out;
    size_t pending_parts = 0;
    Status failure;
  };
  using Handle = std::list<Running>::iterator;

  void NextRound(Handle running);
  void OnPartDone(Handle running, size_t part, StatusOr<Result> answer);
  void End(Handle running, StatusOr<Result> result);

  Host& host_;
  std::list<Running> running_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_FANOUT_FAN_OUT_RUNNER_H_
