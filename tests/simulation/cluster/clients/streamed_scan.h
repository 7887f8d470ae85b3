// Reads the pages of a Scan that names no shard with the server's own code, without gRPC.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_STREAMED_SCAN_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_STREAMED_SCAN_H_

#include <functional>

#include "base/clock.h"
#include "server/gateway/paged_scan.h"

namespace flotilla::simulation {

class StreamedScan final : public server::PagedScan {
 public:
  // Gets null when the page could not be made.
  using Done = std::function<void(const v1::ScanResponse* page)>;

  // Both outlive it.
  StreamedScan(server::Gateway& gateway, const server::RequestCodec& codec)
      : PagedScan(gateway, codec, nullptr) {}

  // One page at a time.
  void AskForPage(const v1::ScanRequest& request, MonoTime now, Done done);

 private:
  void OnPage(v1::PipelineResult result) override;

  Done done_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_STREAMED_SCAN_H_
