// Builds the pages of a scan that names no shard. Each page merges a page from every shard, on
// whichever node. The scan learns the ring's layout from the answers, so the first page queries the
// shards one by one and later pages query them in parallel.
#ifndef FLOTILLA_SERVER_GATEWAY_MERGED_SCAN_H_
#define FLOTILLA_SERVER_GATEWAY_MERGED_SCAN_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "kv/commands/limits.h"
#include "sharding/scan_merge.h"

namespace flotilla::v1 {
class PipelineOperation;
class ReadState;
class ScanRequest;
class ScanResponse;
}  // namespace flotilla::v1

namespace flotilla::server {

class MergedScan {
 public:
  explicit MergedScan(const kv::Limits& limits);
  ~MergedScan();

  // Whether the caller leaves it to the node to find the shards.
  static bool Serves(const v1::ScanRequest& request);

  // `request` carries the page token and the remaining limit. kInvalidArgument: the token does not
  // belong to this range.
  absl::Status BeginPage(const v1::ScanRequest& request);
  // Returns the next requests for the node, or none if the page is complete. The caller passes all
  // their answers to Take before it calls this again.
  std::vector<v1::PipelineOperation> Questions();
  // Takes the answer to the request with this id.
  void Take(uint64_t id, v1::ScanResponse answer);
  void EndPage(v1::ScanResponse* page);

 private:
  v1::PipelineOperation Question(const sharding::Arc& slots) const;
  sharding::PageLimits LimitsOfPage() const;
  // Estimates the number of shards, extrapolating from the known ones.
  size_t ShardsAbout() const;
  // After a split the new arcs replace what they overlap.
  void LearnArc(const sharding::Arc& arc);

  const kv::Limits limits_;
  std::vector<sharding::Arc> arcs_;  // of the shards, as far as they are known; ascending

  // The state of the current page.
  const std::unique_ptr<v1::ScanRequest> request_;
  std::optional<sharding::ScanMerge> merge_;
  std::vector<sharding::Arc> asked_;  // by id
  sharding::ScanBounds asked_range_;
  sharding::PageLimits share_;
  const std::unique_ptr<v1::ReadState> state_;
  size_t answers_ = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_GATEWAY_MERGED_SCAN_H_
