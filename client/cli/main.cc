#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <iostream>
#include <memory>
#include <utility>

#include "client/cli/io/environment.h"
#include "client/endpoints.h"
#include "client/shell/grpc_cluster.h"
#include "client/shell/grpc_connection.h"

namespace flotilla::client::cli {

namespace {

StatusOr<std::unique_ptr<KvClient>> Connect(const std::string& endpoints,
                                            const ClientOptions& options) {
  auto client = Client::Connect(endpoints, options);
  if (!client.ok()) return client.status();
  // Each run resolves host names afresh, which alone takes five seconds if a name server is down.
  AwaitTargets(*ParseEndpoints(endpoints), Duration::zero(), 2 * options.timeout);
  return std::unique_ptr<KvClient>(*std::move(client));
}

StatusOr<ClusterStatus> DescribeCluster(const std::string& endpoints,
                                        std::chrono::milliseconds timeout) {
  auto parsed = ParseEndpoints(endpoints);
  if (!parsed.ok()) return parsed.status();
  return AskAllNodes(*parsed, timeout);
}

StatusOr<std::unique_ptr<Admin>> ConnectAdmin(const std::string& endpoints,
                                              const AdminOptions& options) {
  return Admin::Connect(endpoints, options);
}

bool AwaitInput(std::chrono::milliseconds time) {
  pollfd input{.fd = STDIN_FILENO, .events = POLLIN};
  return poll(&input, 1, static_cast<int>(time.count())) != 0;
}

// The first socket would take the number of a closed standard descriptor. This opens a placeholder
// there that fails on use.
void OccupyStandardDescriptors() {
  for (const int descriptor : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    if (fcntl(descriptor, F_GETFD) != -1) continue;
    (void)open("/dev/null", descriptor == STDIN_FILENO ? O_WRONLY : O_RDONLY);
  }
}

}  // namespace

int Main(int argc, char** argv) {
  OccupyStandardDescriptors();
  std::ios::sync_with_stdio(false);
  // SIGPIPE stays as it is: `flotilla export | head` ends quietly, as everywhere.
  Environment environment{.in = std::cin,
                          .out = std::cout,
                          .err = std::cerr,
                          .out_is_terminal = isatty(STDOUT_FILENO) == 1,
                          .err_is_terminal = isatty(STDERR_FILENO) == 1,
                          .connect = Connect,
                          .describe_cluster = DescribeCluster,
                          .connect_admin = ConnectAdmin,
                          .await_input = AwaitInput};
  return RunCommandLine({argv + 1, argv + argc}, environment);
}

}  // namespace flotilla::client::cli

int main(int argc, char** argv) { return flotilla::client::cli::Main(argc, argv); }
