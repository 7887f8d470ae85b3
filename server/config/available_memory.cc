#include "server/config/available_memory.h"

#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <sstream>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"

namespace flotilla::server {
namespace {

using Words = std::vector<std::string>;

struct Mount {
  bool is_v2 = false;
  std::string root;  // the cgroup that appears at `point`; a container sees its own there
  std::string point;
};

Words Split(const std::string& text, char separator) { return absl::StrSplit(text, separator); }

bool ListsMemory(const std::string& list) {
  return absl::StrContains("," + list + ",", ",memory,");
}

// The kernel escapes spaces in octal. The root becomes "", so that paths can be appended.
std::string PathOf(const std::string& field) {
  std::string path;
  return field != "/" && absl::CUnescape(field, &path) ? path : "";
}

// proc(5): "36 35 0:32 ROOT POINT OPTIONS [TAG...] - TYPE SOURCE OPTIONS".
std::optional<Mount> MemoryMountOf(const std::string& line) {
  const Words fields = Split(line, ' ');
  const auto dash = std::ranges::find(fields, "-");
  if (dash - fields.begin() < 6 || fields.end() - dash < 4) return std::nullopt;
  const bool is_v2 = dash[1] == "cgroup2";
  if (!is_v2 && (dash[1] != "cgroup" || !ListsMemory(dash[3]))) return std::nullopt;
  return Mount{is_v2, PathOf(fields[3]), PathOf(fields[4])};
}

// Returns the process's cgroup relative to the mount. cgroups(7): "ID:CONTROLLERS:PATH".
std::optional<std::string> CgroupIn(const Mount& mount, const std::string& memberships) {
  for (const std::string& line : Split(memberships, '\n')) {
    const Words fields = absl::StrSplit(line, absl::MaxSplits(':', 2));
    if (fields.size() < 3 || !(mount.is_v2 ? fields[1].empty() : ListsMemory(fields[1]))) continue;
    const std::string path = fields[2] == "/" ? "" : fields[2];
    if ((path + "/").starts_with(mount.root + "/")) return path.substr(mount.root.size());
  }
  return std::nullopt;
}

std::string TextOfFile(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

}  // namespace

std::optional<uint64_t> CgroupMemoryLimit(const ReadSystemFile& read) {
  // For no limit, v2 writes "max" and v1 a number just below 2^63.
  constexpr uint64_t kUnlimited = uint64_t{1} << 62;
  uint64_t lowest = kUnlimited;
  const std::string memberships = read("/proc/self/cgroup");
  for (const std::string& line : Split(read("/proc/self/mountinfo"), '\n')) {
    const std::optional<Mount> mount = MemoryMountOf(line);
    if (!mount.has_value()) continue;
    const std::optional<std::string> cgroup = CgroupIn(*mount, memberships);
    if (!cgroup.has_value()) continue;
    // Above memory.high, the kernel throttles the process.
    const Words files =
        mount->is_v2 ? Words{"memory.max", "memory.high"} : Words{"memory.limit_in_bytes"};
    std::string directory = mount->point;
    for (const std::string& name : Split(*cgroup, '/')) {
      directory.append(name).append("/");
      for (const std::string& file : files) {
        uint64_t limit = 0;
        if (absl::SimpleAtoi(read(directory + file), &limit)) lowest = std::min(lowest, limit);
      }
    }
  }
  return lowest < kUnlimited ? std::optional(lowest) : std::nullopt;
}

uint64_t AvailableMemory() {
  const uint64_t machine = static_cast<uint64_t>(::sysconf(_SC_PHYS_PAGES)) *
                           static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
  return std::min(machine, CgroupMemoryLimit(TextOfFile).value_or(machine));
}

}  // namespace flotilla::server
