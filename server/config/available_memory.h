// How much memory the operating system lets this process have.
#ifndef FLOTILLA_SERVER_CONFIG_AVAILABLE_MEMORY_H_
#define FLOTILLA_SERVER_CONFIG_AVAILABLE_MEMORY_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

namespace flotilla::server {

// Returns the text of a file, or "" if it cannot be read.
using ReadSystemFile = std::function<std::string(const std::string& path)>;

// The lowest memory limit of the process's cgroup and its visible ancestors, in cgroup v1 or v2.
std::optional<uint64_t> CgroupMemoryLimit(const ReadSystemFile& read);

// The machine's memory or the cgroup's limit, whichever is smaller.
uint64_t AvailableMemory();

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CONFIG_AVAILABLE_MEMORY_H_
