#include <string>
#include <utility>

#include "gmock/gmock.h"
#include "server/core/scripts/effects.h"

namespace flotilla::server::scripts {
namespace {

TEST(ScriptEffects, AValueThatOutgrowsAnEarlierLimitIsSentWholeSoThatItsShardChecksIt) {
  using kv::redis::Words;
  SharedLimits limits(kv::Limits{.max_value_bytes = 2});
  limits.Set({.max_value_bytes = 4});
  limits.Set({.max_value_bytes = 8});
  kv::redis::KeyCopies copies(limits->max_value_bytes);
  kv::redis::KeyToCopy key{"k"};
  ASSERT_TRUE(copies.Add(key, kv::redis::EncodeCopy({})).ok());
  Effects effects(copies, limits);
  for (const Words& words : {Words{"append", "k", "ab"}, Words{"append", "k", "c"},
                             Words{"append", "k", "d"}, Words{"setrange", "k", "4", "e"}}) {
    effects.Run(*kv::redis::FindCommand(words[0]), words, /*resp3=*/false);
  }
  EXPECT_THAT(
      std::move(effects).TakeFirst(4),
      testing::ElementsAre(Words{"append", "k", "ab"}, Words{"setrange", "k", "0", "abc"},
                           Words{"append", "k", "d"}, Words{"setrange", "k", "0", "abcde"}));
}

}  // namespace
}  // namespace flotilla::server::scripts
