// Asks the nodes of a Flotilla cluster which cluster they are. The client library hides that: it
// moves on to a recovered or restored cluster without notice.
#ifndef FLOTILLA_CLI_COPY_CLUSTER_NODES_H_
#define FLOTILLA_CLI_COPY_CLUSTER_NODES_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "cli/copy/store.h"
#include "cli/io/context.h"
#include "client/shell/grpc_connection.h"
#include "client/shell/login.h"

namespace flotilla::cli::copy {

class ClusterNodes {
 public:
  ClusterNodes(std::vector<std::string> endpoints, client::Login login, Millis timeout);
  static absl::StatusOr<ClusterNodes> OfTarget(const Context& context);
  static absl::StatusOr<uint64_t> ReadTargetId(const Context& context);

  // Asks any node, on a connection that it keeps.
  absl::StatusOr<uint64_t> ReadId();
  ClusterStatus Describe() const;
  std::string endpoints() const;

 private:
  absl::StatusOr<uint64_t> ReadFromOne();

  std::vector<std::string> given_;
  std::vector<std::string> known_;
  client::Login login_;
  Millis timeout_;
  size_t turn_ = 0;
  DialTarget target_;
  std::shared_ptr<grpc::Channel> channel_;
};

}  // namespace flotilla::cli::copy

#endif  // FLOTILLA_CLI_COPY_CLUSTER_NODES_H_
