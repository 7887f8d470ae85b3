#include "server/process/logging/recent_events.h"

#include <string>

#include <gtest/gtest.h>

namespace flotilla::server {
namespace {

TEST(RecentEvents, KeepTheirOrderAcrossLevels) {
  RecentEvents events;
  events.Add(LogLevel::kError, "a\n");
  events.Add(LogLevel::kInfo, "b\n");
  events.Add(LogLevel::kError, "c\n");
  EXPECT_EQ(events.Text(), "a\nb\nc\n");
}

TEST(RecentEvents, AFloodIsBoundedAndLeavesOtherLevelsInPlace) {
  RecentEvents events;
  events.Add(LogLevel::kError, "cause\n");
  for (int i = 0; i < 1000; ++i) events.Add(LogLevel::kWarning, std::string(999, 'w') + "\n");
  events.Add(LogLevel::kWarning, "last\n");
  const std::string text = events.Text();
  EXPECT_TRUE(text.starts_with("cause\n") && text.ends_with("last\n"));
  EXPECT_LE(text.size(), RecentEvents::kBytesPerLevel + 6);
}

TEST(RecentEvents, AnUnlistedTextIsWithheld) {
  EXPECT_FALSE(MayBeShared({"from", "a key"}));
  EXPECT_TRUE(MayBeShared({"from", NodeId(1)}));
  EXPECT_TRUE(MayBeShared({"why", "the disk is full"}));
}

}  // namespace
}  // namespace flotilla::server
