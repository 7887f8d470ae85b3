// What the server does for a caller of Scan who names no shard, without gRPC: one page after the
// other, each merged of what it asks of all shards.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_STREAMED_SCAN_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_STREAMED_SCAN_H_

#include <cstddef>
#include <functional>
#include <memory>

#include "base/clock.h"
#include "server/codec/request_codec.h"
#include "server/gateway/gateway.h"
#include "server/gateway/merged_scan.h"

namespace flotilla::simulation {

class StreamedScan final : public server::AnswerSink,
                           public std::enable_shared_from_this<StreamedScan> {
 public:
  // Gets null when the page could not be made.
  using Done = std::function<void(const v1::ScanResponse* page)>;

  // Both outlive it.
  StreamedScan(server::Gateway& gateway, const server::RequestCodec& codec)
      : AnswerSink(gateway.budget()), gateway_(gateway), codec_(codec), merged_(codec.limits()) {}

  // One page at a time.
  void AskForPage(const v1::ScanRequest& request, MonoTime now, Done done);

 private:
  void AskForMore();
  void OnAnswer(server::ClientAnswer answer) override;

  server::Gateway& gateway_;
  const server::RequestCodec& codec_;
  server::MergedScan merged_;
  MonoTime now_;
  Done done_;
  size_t unanswered_ = 0;
  bool failed_ = false;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_STREAMED_SCAN_H_
