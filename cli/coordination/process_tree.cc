#include "cli/coordination/process_tree.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <charconv>
#include <csignal>
#include <map>
#include <string_view>

#include "absl/functional/function_ref.h"

namespace flotilla::cli {

namespace {

// Returns 0 unless the text begins with a number.
pid_t LeadingPid(std::string_view text) {
  pid_t pid = 0;
  std::from_chars(text.data(), text.data() + text.size(), pid);
  return pid;
}

// Returns 0 if the process is gone.
pid_t ReadParent(int proc, pid_t pid) {
  constexpr std::string_view kFile = "/stat";
  std::array<char, 32> path{};
  kFile.copy(std::to_chars(path.data(), path.data() + 16, pid).ptr, kFile.size());
  const int file = openat(proc, path.data(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return 0;
  std::array<char, 256> buffer{};
  const ssize_t bytes = read(file, buffer.data(), buffer.size());
  close(file);
  if (bytes <= 0) return 0;
  // The line begins as in "71 (name) S 70", and the name may hold any character.
  const std::string_view line(buffer.data(), static_cast<size_t>(bytes));
  const size_t name_end = line.rfind(')');
  if (name_end == std::string_view::npos || name_end + 4 > line.size()) return 0;
  return LeadingPid(line.substr(name_end + 4));
}

void ForEachProcess(absl::FunctionRef<void(pid_t pid, pid_t parent)> visit) {
  // The numbers of another namespace would name unrelated processes here.
  std::array<char, 16> self{};
  if (readlink("/proc/self", self.data(), self.size() - 1) < 0) return;
  if (LeadingPid(self.data()) != getpid()) return;
  const int proc = open("/proc", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (proc < 0) return;
  alignas(dirent64) std::array<char, 4096 + sizeof(dirent64)> entries{};
  while (true) {
    const ssize_t bytes = getdents64(proc, entries.data(), entries.size() - sizeof(dirent64));
    if (bytes <= 0) break;
    for (ssize_t offset = 0; offset < bytes;) {
      const auto* entry = reinterpret_cast<const dirent64*>(entries.data() + offset);
      offset += entry->d_reclen;
      if (const pid_t pid = LeadingPid(entry->d_name); pid > 0) visit(pid, ReadParent(proc, pid));
    }
  }
  close(proc);
}

}  // namespace

std::vector<pid_t> DescendantsOf(pid_t ancestor) {
  std::multimap<pid_t, pid_t> children;
  ForEachProcess([&](pid_t pid, pid_t parent) { children.emplace(parent, pid); });
  std::vector<pid_t> found = {ancestor};
  for (size_t i = 0; i < found.size(); ++i) {
    while (const auto child = children.extract(found[i])) found.push_back(child.mapped());
  }
  found.erase(found.begin());
  return found;
}

void KillDescendants() {
  const pid_t self = getpid();
  while (true) {
    bool has_killed = false;
    ForEachProcess([&](pid_t pid, pid_t parent) {
      if (parent != self || getpgid(pid) == getpgrp()) return;
      // Until the child is reaped, no other process or group can get its number.
      kill(-pid, SIGKILL);
      has_killed |= kill(pid, SIGKILL) == 0;
    });
    if (!has_killed) return;
    waitpid(-1, nullptr, 0);
    while (waitpid(-1, nullptr, WNOHANG) > 0) {
    }
  }
}

}  // namespace flotilla::cli
