// The entry point of reads and writes on a node. It authorizes a request, charges it to the node's
// budget, and hands each attempt to a local replica or to another node. After a refusal,
// node/requests/retry_queue.h decides whether another attempt follows.
//
// NodeImpl owns the router and calls it on the node's executor. Errors go to the request's
// callback.
#ifndef FLOTILLA_NODE_REQUEST_ROUTER_H_
#define FLOTILLA_NODE_REQUEST_ROUTER_H_

#include <optional>
#include <string_view>
#include <vector>

#include "node/cluster_join.h"
#include "node/merged_scans.h"
#include "node/requests/divided_get.h"
#include "node/requests/request_budget.h"
#include "node/shard_locator.h"

namespace flotilla::node {

class RequestRouter {
 public:
  RequestRouter(ReplicaContext& context, const ShardLocator& locator, const ClusterJoin& join,
                RequestBudget& budget)
      : context_(context), locator_(locator), join_(join), budget_(budget) {}

  // See node.h.
  void Write(WriteRequest request, WriteDone done);
  void Read(ReadRequest request, ReadDone done);

  // Makes one attempt at a request that was admitted before.
  void Try(PendingWrite write);
  void Try(PendingRead read);

 private:
  std::optional<Error> Admit(const Target& target) const;
  std::optional<RequestBudget::Permit> AcquirePermit(
      const RequestContext& context, size_t bytes,
      RequestBudget::Kind kind = RequestBudget::Kind::kOrdinary);
  RetryState RetryStateOf(const Target& target);
  void TryCommand(PendingWrite& write, kv::LazyCommand& command);
  // `key` may point into the request.
  void TryAt(std::string_view key, PendingRead& read);
  // Calls `hand_to` if a local replica is to take the request.
  template <typename Pending, typename HandTo>
  void TryAt(std::string_view key, Pending& pending, HandTo hand_to);
  bool IsBetterServedElsewhere(const Replica& replica, PendingWrite& write) const;
  bool IsBetterServedElsewhere(const Replica& replica, PendingRead& read) const;
  void SendTo(NodeId node, PendingWrite write);
  void SendTo(NodeId node, PendingRead read);
  // Groups the keys by shard. The result is empty when one shard has them all.
  std::vector<KeyPlaces> PartsOf(const kv::BatchGet& batch, const RetryState& retry) const;

  ReplicaContext& context_;
  const ShardLocator& locator_;
  const ClusterJoin& join_;
  RequestBudget& budget_;
  MergedScans scans_{context_, locator_, [this](PendingRead read) { Try(std::move(read)); }};
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REQUEST_ROUTER_H_
