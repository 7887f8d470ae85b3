#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "gmock/gmock.h"
#include "server/core/scripts/effects.h"

namespace flotilla::server::scripts {
namespace {

using kv::redis::Words;

class AbsentKeys final : public kv::redis::CopySource {
  absl::StatusOr<std::vector<std::string>> Fetch(
      const std::vector<kv::redis::KeyToCopy>& keys) override {
    return std::vector(keys.size(), kv::redis::EncodeCopy({}));
  }
  std::vector<std::string> GuessFields(std::string_view, size_t) override { return {}; }
};

TEST(ScriptEffects, ACommandAcrossSlotsBecomesSmallOnesWithinSlots) {
  const std::pair<const char*, const char*> cases[] = {
      {"lmove l x LEFT right", "lpop l;rpush x 1;"},
      {"brpoplpush l x 0", "rpop l;lpush x 2;"},
      {"smove s x 2", "srem s 2;sadd x 2;"},
      {"blpop x l y 0", "blpop l 0;"},
      {"lmpop 3 x l y right count 9", "lmpop 1 l right count 9;"},
      {"bzmpop 0 2 x z min", "bzmpop 0 1 z min;"},
      {"sinterstore l s x", "del l;"},
      {"zrangestore x z 0 0", "del x;zadd x 1 a;"},
      {"sort s desc store x", "del x;rpush x 2 1;"},
      {"rename l x", "del l;del x;rpush x 1 2;"},
      {"copy l x", "del x;rpush x 1 2;"},
      {"lmove x l left left", ""}};
  for (const auto& [command, expected] : cases) {
    const SharedLimits limits;
    AbsentKeys source;
    kv::redis::KeyCopies copies(source, limits->max_value_bytes);
    Effects effects(copies, limits, limits->max_command_bytes);
    for (const char* line : {"rpush l 1 2", "sadd s 1 2", "zadd z 1 a 2 b", command}) {
      const Words words = absl::StrSplit(line, ' ');
      effects.Run(*kv::redis::FindCommand(words[0]), words, /*resp3=*/false);
    }
    const size_t count = effects.size();
    const std::vector<Words> all = std::move(effects).TakeFirst(count);
    std::string recorded;
    for (size_t i = 3; i < count; ++i) recorded += absl::StrJoin(all[i], " ") + ";";
    EXPECT_EQ(recorded, expected) << command;
  }
}

TEST(ScriptEffects, AValueThatOutgrowsAnEarlierLimitIsSentWholeSoThatItsShardChecksIt) {
  SharedLimits limits(kv::Limits{.max_value_bytes = 2});
  limits.Set({.max_value_bytes = 4});
  limits.Set({.max_value_bytes = 8});
  AbsentKeys source;
  kv::redis::KeyCopies copies(source, limits->max_value_bytes);
  Effects effects(copies, limits, limits->max_command_bytes);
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
