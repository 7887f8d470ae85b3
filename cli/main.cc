#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <iostream>
#include <memory>
#include <utility>

#include "cli/io/environment.h"
#include "cli/io/password_prompt.h"
#include "client/endpoints.h"
#include "client/shell/grpc_cluster.h"
#include "client/shell/grpc_connection.h"
#include <grpc/support/log.h>

namespace flotilla::cli {

namespace {

StatusOr<std::unique_ptr<KvClient>> Connect(const std::string& endpoints,
                                            const ClientOptions& options) {
  auto client = Client::Connect(endpoints, options);
  if (!client.ok()) return client.status();
  // Each run resolves host names afresh, which alone takes five seconds if a name server is down.
  client::AwaitTargets(*client::ParseEndpoints(endpoints), Duration::zero(), 2 * options.timeout);
  return std::unique_ptr<KvClient>(*std::move(client));
}

StatusOr<ClusterStatus> DescribeCluster(const std::string& endpoints,
                                        const Credentials& credentials,
                                        std::chrono::milliseconds timeout) {
  auto parsed = client::ParseEndpoints(endpoints);
  if (!parsed.ok()) return parsed.status();
  auto login = client::Login::Of(endpoints, credentials);
  if (!login.ok()) return login.status();
  ClusterStatus cluster = client::AskAllNodes(*parsed, *login, timeout);
  for (const NodeStatus& node : cluster.nodes) {
    if (node.status.code() == StatusCode::kUnauthenticated) return node.status;
  }
  return cluster;
}

StatusOr<std::unique_ptr<Admin>> ConnectAdmin(const std::string& endpoints,
                                              const AdminOptions& options) {
  return Admin::Connect(endpoints, options);
}

bool AwaitInput(std::chrono::milliseconds time) {
  pollfd input{.fd = STDIN_FILENO, .events = POLLIN};
  return poll(&input, 1, static_cast<int>(time.count())) != 0;
}

void ProbeOutput() {
  pollfd output{.fd = STDOUT_FILENO, .events = 0};
  if (poll(&output, 1, 0) != 1) return;
  (void)raise(SIGPIPE);
  std::cout.setstate(std::ios::badbit);
}

void SyncOutput() {
  // Pipes and terminals cannot be synced.
  if (fdatasync(STDOUT_FILENO) != 0 && errno != EINVAL) std::cout.setstate(std::ios::badbit);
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

                          .connect_admin = ConnectAdmin,
                          .await_input = AwaitInput,
                          .probe_out = ProbeOutput,
                          .sync_out = SyncOutput,
                          .credentials = Credentials::FromEnvironment()};
  environment.describe_cluster = [&](const std::string& endpoints,
                                     std::chrono::milliseconds timeout) {
    return DescribeCluster(endpoints, environment.credentials, timeout);
  };
  if (isatty(STDIN_FILENO) == 1) environment.ask_secret = PromptForPassword;
  // gRPC would print every failed handshake, which the error says once.
  if (::secure_getenv("GRPC_VERBOSITY") == nullptr) gpr_set_log_function([](gpr_log_func_args*) {});
  return RunCommandLine({argv + 1, argv + argc}, environment);
}

}  // namespace flotilla::cli

int main(int argc, char** argv) { return flotilla::cli::Main(argc, argv); }
