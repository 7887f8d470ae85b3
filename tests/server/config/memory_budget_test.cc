#include "server/config/memory_budget.h"

#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace flotilla::server {
namespace {

constexpr uint64_t kMebibyte = 1 << 20;

Configuration DividedOn(uint64_t available_mib, std::vector<std::string> flags = {}) {
  flags.insert(flags.end(), {"--node-id=1", "--data-dir=d"});
  Configuration configuration = *Merge(ParseCommandLine(flags)->flags);
  EXPECT_EQ(DivideMemory(available_mib * kMebibyte, &configuration), absl::OkStatus());
  EXPECT_EQ(Validate(configuration.options), absl::OkStatus());
  return configuration;
}

TEST(MemoryBudget, IsAQuarterOfALargeMachineAndMostOfASmallOne) {
  const uint64_t cases[][2] = {{256, 256}, {512, 384}, {1024, 512}, {4096, 1024}, {24576, 6144}};
  for (const auto& [available, budget] : cases) {
    EXPECT_EQ(DividedOn(available).options.memory.bytes, budget * kMebibyte);
  }
  const ServerOptions large = DividedOn(24576).options;
  EXPECT_EQ(large.node.memtable_budget_bytes, 384 * kMebibyte);
  EXPECT_EQ(large.engine_cache_bytes.bytes, 1472 * kMebibyte);
  EXPECT_EQ(DividedOn(512).options.engine_cache_bytes.bytes, 8 * kMebibyte);
}

TEST(MemoryBudget, HoldsItsOwnSharesOnAnyMachine) {
  for (uint64_t available = 256; available < 1 << 22; available += available / 7) {
    for (const char* shards : {"--shards=1", "--shards=16", "--shards=16384"}) {
      const Configuration divided = DividedOn(available, {shards});
      const ServerOptions& options = divided.options;
      EXPECT_THAT(divided.memory_warnings, testing::IsEmpty()) << available;
      EXPECT_LE(options.node.entry_cache_budget_bytes, options.memory.bytes / 32);
      EXPECT_LE(options.node.unapplied_budget_bytes, options.memory.bytes / 16);
      EXPECT_GE(options.node.log.budget_bytes, 2 * options.node.memtable_budget_bytes);
      EXPECT_GE(options.peer_queue_bytes.bytes, options.max_message_bytes.bytes);
    }
  }
}

TEST(MemoryBudget, LetsSettingsWinAndWarnsIfTheyDoNotFit) {
  const Configuration fitting = DividedOn(24576, {"--engine.cache=2GiB", "--engine.memtable=0"});
  EXPECT_EQ(fitting.options.engine_cache_bytes.bytes, 2048 * kMebibyte);
  EXPECT_EQ(fitting.options.node.memtable_budget_bytes, 0u);
  EXPECT_THAT(fitting.memory_warnings, testing::IsEmpty());
  const Configuration large = DividedOn(512, {"--request.max-input-size=1GiB"});
  EXPECT_EQ(large.options.core.max_input_bytes, 1024 * kMebibyte);
  EXPECT_THAT(large.memory_warnings,
              testing::ElementsAre(testing::HasSubstr("request.max-input-size 1GiB")));
}

TEST(MemoryBudget, AGivenEntryCacheHoldsForEachReplica) {
  const Configuration given = DividedOn(512, {"--raft.entry-cache=32MiB"});
  EXPECT_EQ(given.options.node.raft.entry_cache_bytes, 32 * kMebibyte);
  EXPECT_EQ(given.options.node.entry_cache_budget_bytes, UINT64_MAX);
  EXPECT_THAT(given.memory_warnings,
              testing::ElementsAre(testing::HasSubstr("raft.entry-cache 32MiB")));
}

TEST(MemoryBudget, OnlyWarnsOfAMachineThatIsTooSmall) {
  EXPECT_THAT(DividedOn(128).memory_warnings, testing::ElementsAre(testing::HasSubstr("128MiB")));
  EXPECT_THAT(DividedOn(512, {"--memory=1GiB"}).memory_warnings, testing::SizeIs(1));
}

TEST(MemoryBudget, IsRefusedIfTooSmallToWork) {
  Configuration configuration = *Merge(ParseCommandLine({"--memory=255MiB"})->flags);
  EXPECT_EQ(DivideMemory(1024 * kMebibyte, &configuration),
            absl::InvalidArgumentError("memory is 255MiB; a node needs at least 256MiB"));
}

TEST(MemoryBudget, PrintsDerivedSharesAsComments) {
  const std::string text = PrintConfiguration(DividedOn(4096, {"--memory=512MiB"}));
  EXPECT_THAT(text, testing::HasSubstr("\nmemory: 512MiB  # flag --memory\n"));
  EXPECT_THAT(text, testing::HasSubstr("\n# engine.cache: 64MiB  # default\n"));
}

}  // namespace
}  // namespace flotilla::server
