// The watches of one node, for all ports (decision 37).
//
//   shard --ReadChanges--> ChangeFeed --wakes, by the WatchIndex--> Watch --Next--> port
//     ^                                                               |
//     '---- KeepHistory; its own reads, to list keys or to catch up --'
#ifndef FLOTILLA_SERVER_CORE_WATCH_WATCH_HUB_H_
#define FLOTILLA_SERVER_CORE_WATCH_WATCH_HUB_H_

#include <chrono>
#include <cstddef>
#include <memory>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "base/clock.h"
#include "base/executor.h"
#include "base/metrics.h"
#include "kv/commands/limits.h"
#include "node/node.h"
#include "server/core/access/auth_context.h"
#include "server/core/codec/shared_limits.h"
#include "server/core/gateway/gateway.h"

namespace flotilla::v1 {
class WatchRequest;
class WatchResponse;
}  // namespace flotilla::v1

namespace flotilla::server {

// One caller's watch. Destroy it to cancel it.
class Watch {
 public:
  using Done = absl::AnyInvocable<void(const node::Error& error, v1::WatchResponse& response)>;
  // For a port that carries several watches on one stream. The watch asks it before it reads or
  // responds. After a no, it reports only an error until Resume is called. Such a port charges the
  // responses to the budget for answers itself.
  using MayRespond = absl::AnyInvocable<bool()>;
  // For a port whose encoding makes a key or a value longer. It returns by how many bytes.
  using Growth = size_t (*)(std::string_view bytes);

  virtual ~Watch() = default;

  // Asks for the next response, once the last one has been sent. The watch reads only while such a
  // call is pending. `done` runs later and may destroy the watch. An error is final.
  virtual void Next(Done done) = 0;
  // Makes the watch ask MayRespond again.
  virtual void Resume() = 0;
};

class OpenWatches;
struct WatchContext;

// Lives on the node's executor, and outlives its watches.
class WatchHub {
 public:
  struct Options {
    size_t max_watches = 10'000;
    // A watch renews its range in each shard this often: a sixth of the history's retention.
    Duration renew_interval = std::chrono::minutes(10);
    SharedLimits limits{};
  };
  // All references outlive the hub.
  WatchHub(node::Node& node, Gateway& gateway, MetricsRegistry& metrics, const Options& options);
  ~WatchHub();

  // A refusal is reported by the watch's first Next. The watch checks the caller's login,
  // permissions and rate limits before each response.
  std::unique_ptr<Watch> Open(const v1::WatchRequest& request, std::shared_ptr<AuthContext> auth,
                              Watch::MayRespond may_respond = nullptr,
                              Watch::Growth growth = nullptr);
  // Runs `task` once the watches have done the work that is due now.
  void AfterDueWork(Task task);
  // Ends all watches, so that their callers move to other nodes. Call it when the node stops.
  void Stop();
  const OpenWatches& open_watches() const;

 private:
  const std::unique_ptr<WatchContext> context_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_WATCH_WATCH_HUB_H_
