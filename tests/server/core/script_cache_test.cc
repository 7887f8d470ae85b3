#include "server/core/scripts/script_cache.h"

#include <memory>
#include <string>

#include "gtest/gtest.h"

namespace flotilla::server::scripts {
namespace {

TEST(ScriptCache, AUserWhoFillsItLosesOnlyItsOwnScripts) {
  ScriptCache cache;
  for (int i = 0; i < 20; ++i) {
    const auto script = std::make_shared<lua::Script>();
    script->sha = std::to_string(i);
    script->source.resize(1 << 20);
    cache.Add(script, i == 0 ? "bob" : "ada");
  }
  EXPECT_LE(cache.bytes(), ScriptCache::kMaxBytes);
  EXPECT_NE(cache.Find("0"), nullptr);
  EXPECT_EQ(cache.Find("1"), nullptr);
  EXPECT_NE(cache.Find("19"), nullptr);
}

}  // namespace
}  // namespace flotilla::server::scripts
