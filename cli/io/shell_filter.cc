#include "cli/io/shell_filter.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <iterator>
#include <system_error>

#include "absl/cleanup/cleanup.h"

namespace flotilla::cli {

namespace {

Status CannotRun(int error) {
  return Status(StatusCode::kInternal,
                "the command cannot be run: " + std::generic_category().message(error));
}

// Returns 0 or an error number.
int SpawnShell(std::string command, int input, int output, pid_t& child) {
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO);
  posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
  std::string name = "sh";
  std::string option = "-c";
  const std::array<char*, 4> words = {name.data(), option.data(), command.data(), nullptr};
  const int error = posix_spawn(&child, "/bin/sh", &actions, nullptr, words.data(), environ);
  posix_spawn_file_actions_destroy(&actions);
  return error;
}

}  // namespace

StatusOr<std::string> RunShellFilter(const std::string& command, std::string_view input,
                                     size_t limit) {
  // A file never blocks its writer, however little the command reads.
  const int file = memfd_create("value", MFD_CLOEXEC);
  if (file < 0) return CannotRun(errno);
  const absl::Cleanup close_file = [file] { close(file); };
  if (pwrite(file, input.data(), input.size(), 0) != std::ssize(input)) return CannotRun(ENOMEM);
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) return CannotRun(errno);
  pid_t child = 0;
  const int spawn_error = SpawnShell(command, file, ends[1], child);
  close(ends[1]);

  std::string output;
  std::array<char, 1 << 16> chunk{};
  ssize_t bytes = 1;
  while (output.size() <= limit && (bytes > 0 || (bytes < 0 && errno == EINTR))) {
    bytes = read(ends[0], chunk.data(), chunk.size());
    if (bytes > 0) output.append(chunk.data(), static_cast<size_t>(bytes));
  }
  close(ends[0]);
  if (spawn_error != 0) return CannotRun(spawn_error);
  int ending = 0;
  while (waitpid(child, &ending, 0) < 0) {
    if (errno != EINTR) return CannotRun(errno);
  }
  if (bytes < 0) return CannotRun(EIO);
  if (output.size() > limit) {
    return Status(StatusCode::kInvalidArgument,
                  "the command's output is too large; the limit is " + std::to_string(limit));
  }
  if (ending == 0) return output;
  return Status(StatusCode::kAborted,
                WIFEXITED(ending)
                    ? "the command exited with code " + std::to_string(WEXITSTATUS(ending))
                    : "the command was ended by signal " + std::to_string(WTERMSIG(ending)));
}

}  // namespace flotilla::cli
