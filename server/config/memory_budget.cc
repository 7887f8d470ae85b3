#include "server/config/memory_budget.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace flotilla::server {
namespace {

constexpr uint64_t kMiB = 1 << 20;
// The program, its threads, and the buffers that the largest messages need.
constexpr uint64_t kLeastBudget = 256 * kMiB;
constexpr uint64_t kIdleBytes = 48 * kMiB;

uint64_t WholeMiB(uint64_t bytes) { return bytes / kMiB * kMiB; }

// Three nodes often share a machine, and reads need the page cache. A small machine or container
// is unlikely to be shared. A node always starts with the default.
uint64_t DefaultBudget(uint64_t available, std::optional<uint64_t> nodes_per_host) {
  if (nodes_per_host.has_value()) {
    return WholeMiB(std::max(available / 2 / *nodes_per_host, kLeastBudget));
  }
  return WholeMiB(std::max({available / 4, std::min(available / 4 * 3, 512 * kMiB), kLeastBudget}));
}

// The buffers for the largest messages do not shrink with the budget. Under load they fill nearly
// all of a small one, so the cache gets only what is safely left.
uint64_t CacheShare(uint64_t budget) {
  constexpr uint64_t kLoadedBytes = 384 * kMiB;
  const uint64_t spare = budget - std::min(budget, kLoadedBytes);
  return std::max(WholeMiB(std::min((budget - kLeastBudget) / 4, spare / 2)), 8 * kMiB);
}

struct Share {
  const char* setting;
  uint64_t& value;
  uint64_t bytes;       // unless the setting is given
  uint64_t copies = 1;  // how many times the node may hold that much
};

}  // namespace

absl::Status DivideMemory(uint64_t available_bytes, Configuration* configuration) {
  ServerOptions& options = configuration->options;
  if (options.nodes_per_host == 0) {
    return absl::InvalidArgumentError("nodes-per-host is 0; it must be at least 1");
  }
  if (!configuration->origins.contains("memory")) {
    options.memory = {DefaultBudget(available_bytes, options.nodes_per_host)};
  }
  const uint64_t budget = options.memory.bytes;
  if (budget < kLeastBudget) {
    return absl::InvalidArgumentError(absl::StrCat("memory is ", FormatValue(options.memory),
                                                   "; a node needs at least ",
                                                   FormatValue(ByteSize{kLeastBudget})));
  }
  if (const uint64_t nodes = options.nodes_per_host.value_or(1); budget > available_bytes / nodes) {
    configuration->memory_warnings.push_back(absl::StrCat(
        "memory is ", FormatValue(options.memory),
        nodes > 1 ? absl::StrCat(" for each of ", nodes, " nodes") : "",
        ", but the machine or container has ", FormatValue(ByteSize{WholeMiB(available_bytes)})));
  }

  const uint64_t sixteenth = WholeMiB(budget / 16);
  const uint64_t buffer = std::min(sixteenth, 256 * kMiB);
  // A call gets at most a quarter of a buffer, and may need it for one whole message.
  const uint64_t message_buffer = std::max(buffer, 4 * options.max_message_bytes.bytes);
  // The replicas divide the default among themselves. A given size holds for each of them.
  const bool is_cache_given = configuration->origins.contains("raft.entry-cache");
  options.node.entry_cache_budget_bytes = is_cache_given ? UINT64_MAX : sixteenth / 2;
  const uint64_t caches = is_cache_given ? std::max<uint64_t>(options.shards, 1) : 1;
  const Share shares[] = {
      {"engine.cache", options.engine_cache_bytes.bytes, CacheShare(budget)},
      // A memtable fills while the previous one is flushed. The default log
      // holds both, and a restart after a crash replays them.
      {"engine.memtable", options.node.memtable_budget_bytes,
       std::min(sixteenth, ServerOptions().node.log.budget_bytes / 2), 2},
      {"raft.entry-cache", options.node.raft.entry_cache_bytes,
       std::min(sixteenth / 2 / caches, 32 * kMiB), caches},
      {"request.max-pending-size", options.node.max_pending_bytes, buffer},
      {"request.max-input-size", options.core.max_input_bytes, message_buffer},
      {"request.max-answer-size", options.core.gateway.max_unsent_bytes, message_buffer}};
  options.node.unapplied_budget_bytes = sixteenth;
  options.node.log.max_queued_bytes = std::min(sixteenth, 128 * kMiB);
  options.peer_queue_bytes = {std::clamp(sixteenth / 2, 16 * kMiB, 64 * kMiB)};

  // In floating point, because a setting may be as large as 2^63.
  double total = kIdleBytes;
  std::vector<std::string> larger;
  for (const Share& share : shares) {
    if (!configuration->origins.contains(share.setting)) share.value = share.bytes;
    total += static_cast<double>(share.value) * static_cast<double>(share.copies);
    if (share.value > share.bytes)
      larger.push_back(absl::StrCat(share.setting, " ", FormatValue(ByteSize{share.value})));
  }
  if (total > static_cast<double>(budget)) {
    configuration->memory_warnings.push_back(absl::StrCat(
        "with ", absl::StrJoin(larger, ", "), ", caches and buffers can exceed memory, which is ",
        FormatValue(options.memory)));
  }
  return absl::OkStatus();
}

}  // namespace flotilla::server
