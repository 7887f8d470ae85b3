// The CLI's access to the outside world, which tests replace.
#ifndef FLOTILLA_CLI_IO_ENVIRONMENT_H_
#define FLOTILLA_CLI_IO_ENVIRONMENT_H_

#include <chrono>
#include <functional>
#include <istream>
#include <memory>
#include <ostream>
#include <string>
#include <thread>
#include <vector>

#include "flotilla/admin.h"
#include "flotilla/client.h"

namespace flotilla::cli {

// All references outlive the run.
struct Environment {
  std::istream& in;
  std::ostream& out;
  std::ostream& err;
  bool out_is_terminal = false;
  bool err_is_terminal = false;
  std::function<StatusOr<std::unique_ptr<KvClient>>(const std::string& endpoints,
                                                    const ClientOptions& options)>
      connect;
  std::function<StatusOr<ClusterStatus>(const std::string& endpoints,
                                        std::chrono::milliseconds timeout)>
      describe_cluster;
  std::function<StatusOr<std::unique_ptr<Admin>>(const std::string& endpoints,
                                                 const AdminOptions& options)>
      connect_admin;
  std::function<std::chrono::steady_clock::time_point()> now = std::chrono::steady_clock::now;
  // A watching command calls this between polls and ends if it returns false.
  std::function<bool(std::chrono::milliseconds time)> pause = [](std::chrono::milliseconds time) {
    std::this_thread::sleep_for(time);
    return true;
  };
  // Waits until `in` has bytes or has ended. Returns false if the time passes first.
  std::function<bool(std::chrono::milliseconds time)> await_input = [](std::chrono::milliseconds) {
    return true;
  };
  // If `out` is a pipe that has lost its reader, this has the effect of a write to it.
  std::function<void()> probe_out = [] {};
  // If `out` is a file, this puts what was flushed on the disk, or makes `out` fail.
  std::function<void()> sync_out = [] {};
  std::function<std::chrono::system_clock::time_point()> wall_time = std::chrono::system_clock::now;
  // The options change these, and every connection uses them.
  Credentials credentials;
  // Prompts on the terminal, without echo. Null if standard input is not a terminal.
  std::function<std::string(const std::string& prompt)> ask_secret;
};

// `args` without the program's name. Returns the exit code (exit_code.h).
int RunCommandLine(std::vector<std::string> args, Environment& environment);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_IO_ENVIRONMENT_H_
