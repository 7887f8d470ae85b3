// Asks the nodes for their part of a debug bundle.
#ifndef FLOTILLA_CLI_BUNDLE_NODE_FILES_H_
#define FLOTILLA_CLI_BUNDLE_NODE_FILES_H_

#include <chrono>
#include <string>
#include <vector>

#include "client/shell/login.h"
#include "flotilla/cluster_status.h"

namespace flotilla::cli {

struct BundleFile {
  std::string name;                // its path in the archive
  StatusOr<std::string> contents;  // or why it is missing
};

// Asks all nodes that have answered, at once, for their status, settings, metrics and log. Then
// asks one node after another for the operations, until the directory's leader answers. Connecting
// and each request may take `timeout`.
std::vector<BundleFile> CollectNodeFiles(const ClusterStatus& cluster, const client::Login& login,
                                         std::chrono::milliseconds timeout);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_BUNDLE_NODE_FILES_H_
