// The server's end of one Scan. The stream requests each page after it has sent the previous one,
// so a slow reader holds only one page. A request that names a shard gets that shard's pages; any
// other gets merged pages of all shards (merged_scan.h). The caller's deadline covers all pages
// together. Without a deadline, a scan may take as long as its reader likes.
#ifndef FLOTILLA_SERVER_GRPC_SCAN_STREAM_H_
#define FLOTILLA_SERVER_GRPC_SCAN_STREAM_H_

#include <memory>
#include <vector>

#include "server/codec/request_codec.h"
#include "server/gateway/gateway.h"
#include "server/gateway/merged_scan.h"
#include "server/rpc/server_calls.h"

namespace flotilla::v1 {
class PipelineOperation;
class PipelineResult;
class ScanRequest;
class ScanResponse;
}  // namespace flotilla::v1

namespace flotilla::server {

// Lives while a page is asked for or written.
class ScanStream : public AnswerSink, public std::enable_shared_from_this<ScanStream> {
 public:
  using Rpc = WriterRpc<v1::ScanRequest, v1::ScanResponse>;

  static void Start(Gateway& gateway, const RequestCodec& codec, std::shared_ptr<Rpc> rpc);

  void OnAnswer(ClientAnswer answer) override;

 private:
  ScanStream(Gateway& gateway, const RequestCodec& codec, std::shared_ptr<Rpc> rpc);

  void AskForPage();
  // Requests what the page still lacks, or writes the page if it is complete.
  void AskForMore();
  void Submit(std::vector<v1::PipelineOperation> questions);
  void TakePart(uint64_t id, v1::PipelineResult result);
  void WritePage();
  void Finish(const grpc::Status& status);
  // Prepares the request for the next page. Returns false after the last page.
  bool PrepareNext();
  void OnWritten(bool ok);

  Gateway& gateway_;
  const RequestCodec& codec_;
  CallInfo call_;
  std::shared_ptr<Rpc> rpc_;  // null once finished

  // Merges the pages of all shards; null if the caller named a shard.
  std::unique_ptr<MergedScan> merged_;
  std::shared_ptr<JointAdmission> admission_;  // of the page
  size_t unanswered_ = 0;

  // Used in turn: by the page being asked for, then by the page being written.
  const std::unique_ptr<v1::ScanRequest> request_;
  const std::unique_ptr<v1::ScanResponse> page_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_GRPC_SCAN_STREAM_H_
