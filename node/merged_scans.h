// Serves a scan from all of this node's shards that it names in kv::ScanPage::merge_slots.
//
// The scans of one turn reach each replica as a single read, with one read index and one iterator.
// A shard that is slow, locked or in any trouble is left out of the page. The caller then asks it
// separately, so retries and errors need no second path.
#ifndef FLOTILLA_NODE_MERGED_SCANS_H_
#define FLOTILLA_NODE_MERGED_SCANS_H_

#include <cstddef>
#include <functional>
#include <memory>
#include <vector>

#include "node/replica/shared/replica_context.h"
#include "node/requests/pending_request.h"
#include "node/shard_locator.h"

namespace flotilla::node {

// Lives on the node's executor.
class MergedScans {
 public:
  // `read_one_shard` takes the scans for which no page has come about.
  MergedScans(ReplicaContext& context, const ShardLocator& locator,
              std::function<void(PendingRead)> read_one_shard)
      : context_(context), locator_(locator), read_one_shard_(std::move(read_one_shard)) {}

  bool Takes(const ReadRequest& request) const;
  void Add(PendingRead read);

 private:
  struct Scan;
  using Scans = std::vector<std::shared_ptr<Scan>>;

  void StartWaiting();
  void Ask(Replica& replica, Scans scans);
  void OnPages(ShardId shard, const Scans& scans, ReadReply& reply);
  void Finish(const std::shared_ptr<Scan>& scan);

  ReplicaContext& context_;
  const ShardLocator& locator_;
  const std::function<void(PendingRead)> read_one_shard_;
  Scans waiting_;
  size_t held_bytes_ = 0;  // by all unfinished pages
  Lifetime lifetime_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_MERGED_SCANS_H_
