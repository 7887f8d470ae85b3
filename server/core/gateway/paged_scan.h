// Reads the pages of a Scan, for the gRPC and HTTP ports. A request that names a shard or slots
// gets that shard's pages. For any other, each page is merged from one page of every shard. The
// node's own shards answer together. The scan learns the others from their answers, so the first
// page queries them one by one and later pages query them in parallel.
#ifndef FLOTILLA_SERVER_CORE_GATEWAY_PAGED_SCAN_H_
#define FLOTILLA_SERVER_CORE_GATEWAY_PAGED_SCAN_H_

#include <memory>
#include <optional>
#include <vector>

#include "server/core/codec/request_codec.h"
#include "server/core/gateway/gateway.h"
#include "server/core/gateway/slot_fan_out.h"
#include "sharding/scan_merge.h"

namespace flotilla::v1 {
class PipelineOperation;
class PipelineResult;
class ReadState;
class ScanRequest;
class ScanResponse;
}  // namespace flotilla::v1

namespace flotilla::server {

// Lives on the node's executor, in a shared_ptr that the requests under way share.
class PagedScan : public AnswerSink,
                  public std::enable_shared_from_this<PagedScan>,
                  private SlotFanOut {
 public:
  // `gateway` and `codec` outlive the scan.
  PagedScan(Gateway& gateway, const RequestCodec& codec, std::shared_ptr<AuthContext> auth);
  ~PagedScan() override;

  // Reads the page at the request's token. The next call may follow once OnPage has got a page.
  void ReadPage(const v1::ScanRequest& request, CallInfo call);

 private:
  // `result` holds the page or an error. The bytes of its rows stay on account().
  virtual void OnPage(v1::PipelineResult result) = 0;

  std::vector<sharding::SlotRange> MissingSlots() final { return merge_->Missing(); }
  void Send(std::vector<sharding::SlotRange> slot_ranges) final;
  void OnAnswer(ClientAnswer answer) final;
  void OnDone(const node::Error& error) final;

  sharding::PageLimits LimitsOfPage() const;
  void Submit(std::vector<v1::PipelineOperation> messages);
  void TakeShardPage(const sharding::SlotRange& slots, v1::ScanResponse& answer);
  void EncodeMergedPage(v1::ScanResponse& page);

  Gateway& gateway_;
  const RequestCodec& codec_;

  // The state of the current page.
  const std::unique_ptr<v1::ScanRequest> request_;
  CallInfo call_;
  std::shared_ptr<JointAdmission> admission_;
  std::optional<sharding::ScanMerge> merge_;  // nullopt if the page comes from one named shard
  std::vector<sharding::SlotRange> asked_;    // in the current round, by operation id
  sharding::ScanBounds asked_range_;
  const std::unique_ptr<v1::ReadState> state_;
  size_t answers_ = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GATEWAY_PAGED_SCAN_H_
