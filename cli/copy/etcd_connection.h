// Blocking calls to an etcd cluster, and one watch, through one member at a time.
#ifndef FLOTILLA_CLI_COPY_ETCD_CONNECTION_H_
#define FLOTILLA_CLI_COPY_ETCD_CONNECTION_H_

#include <cstddef>
#include <memory>
#include <string>

#include "cli/copy/source_url.h"

namespace etcdserverpb {
class RangeRequest;
class RangeResponse;
class TxnRequest;
class TxnResponse;
class WatchRequest;
class WatchResponse;
}  // namespace etcdserverpb

namespace grpc {
class Channel;
class Status;
}  // namespace grpc

namespace flotilla::cli::copy {

// It logs in again when its token expires. When a member fails, it ends the watch and turns to the
// next member.
class EtcdConnection {
 public:
  explicit EtcdConnection(SourceOptions options);
  ~EtcdConnection();

  absl::Status Call(const etcdserverpb::RangeRequest& request,
                    etcdserverpb::RangeResponse& response);
  absl::Status Call(const etcdserverpb::TxnRequest& request, etcdserverpb::TxnResponse& response);
  absl::StatusOr<std::string> Version();

  // Precondition: the latest call has succeeded.
  absl::Status StartWatch(const etcdserverpb::WatchRequest& request);
  bool is_watching() const { return watch_ != nullptr; }
  // These two need a watch. The first returns false if nothing arrives in time.
  absl::StatusOr<bool> ReadWatch(etcdserverpb::WatchResponse& response, Millis wait);
  void RequestProgress();
  void EndWatch();
  void LeaveMember();

 private:
  class WatchStream;

  template <typename Try>
  absl::Status OnAnyMember(const Try& call);
  absl::Status Connect();
  absl::Status LogIn();
  std::unique_ptr<grpc::ClientContext> NewContext(bool has_deadline = true) const;
  absl::Status Convert(const grpc::Status& status) const;

  const SourceOptions options_;
  size_t member_ = 0;
  std::shared_ptr<grpc::Channel> channel_;
  std::string token_;
  std::unique_ptr<WatchStream> watch_;
};

}  // namespace flotilla::cli::copy

#endif  // FLOTILLA_CLI_COPY_ETCD_CONNECTION_H_
