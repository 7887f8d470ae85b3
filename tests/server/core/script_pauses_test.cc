// Evaluations that pause, on real threads so that the sanitizers see the switches of stacks.
#include <list>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "gmock/gmock.h"
#include "kv/redis/key_copies.h"
#include "node/api/errors.h"
#include "server/core/scripts/evaluation.h"

namespace flotilla::server::scripts {
namespace {

struct PausingScript {
  PausingScript(EvaluationContext& context, const std::string& source,
                const std::string& user = "ada")
      : input{user}, evaluation(context, jobs, input) {
    Job& job = *jobs.emplace_back(std::make_unique<Job>());
    job.limits = &*context.limits;
    job.may_be_large = true;
    job.steps = {
        {.kind = Step::Kind::kScript,
         .script = std::make_shared<lua::Script>(lua::Script::FromSource(source).value())}};
    evaluation.Continue({});
  }
  // Returns the key that the script has asked for.
  std::string Answer(const std::string& value) {
    std::string key = evaluation.question()->keys.at(0).key;
    evaluation.question()->answer = {kv::redis::EncodeCopy({.value = value, .version = 1})};
    evaluation.Continue({});
    return key;
  }
  std::string reply() { return evaluation.result().jobs.at(0).replies.at(0); }

  Jobs jobs;
  BatchInput input;
  Evaluation evaluation;
};

class ScriptPauses : public testing::Test {
 protected:
  EvaluationContext context_{{}, nullptr, {}};
};

TEST_F(ScriptPauses, ScriptsPauseAnywhereAndKeepTheirOwnState) {
  const std::string source = R"(
      local function get(key) return redis.call('get', key) end
      local _, first = pcall(function() error(get('start'), 0) end)
      return coroutine.wrap(function() return (string.gsub(first, '.+', get)) end)())";
  PausingScript one(context_, source);
  PausingScript other(context_, source);
  EXPECT_EQ(one.Answer("a"), "start");
  EXPECT_EQ(other.Answer("b"), "start");
  EXPECT_EQ(other.Answer("2"), "b");
  EXPECT_EQ(one.Answer("1"), "a");
  EXPECT_EQ(one.reply() + other.reply(), "$1\r\n1\r\n$1\r\n2\r\n");
  EXPECT_EQ(one.evaluation.result().commit.conditions.size(), 2U);
}

TEST_F(ScriptPauses, APausedScriptEndsAfterItsThreadAndCannotCatchThat) {
  std::unique_ptr<PausingScript> script;
  std::thread([&] {
    script = std::make_unique<PausingScript>(context_,
                                             "for i = 1, 1e9 do pcall(redis.call, 'get', i) end");
  }).join();
  ASSERT_NE(script->evaluation.question(), nullptr);
  script.reset();
  EXPECT_EQ(PausingScript(context_, "return 1").reply(), ":1\r\n");
}

TEST_F(ScriptPauses, APausedScriptReportsItsMemory) {
  PausingScript script(context_, "local kept = string.rep('x', 5e6) return redis.call('get', 'k')");
  EXPECT_GT(script.evaluation.question()->memory, 3'000'000U);
}

TEST_F(ScriptPauses, OneUserCannotUseUpThePermitsOfAnother) {
  const std::string source = "return redis.call('get', 'k')";
  std::list<PausingScript> paused;
  while (paused.size() < 100 && paused.emplace_back(context_, source).input.has_permit) continue;
  EXPECT_EQ(paused.back().evaluation.result().obstacle, EvaluationResult::Obstacle::kNoPermit);
  EXPECT_EQ(PausingScript(context_, "return 1").reply(), ":1\r\n");
  EXPECT_NE(PausingScript(context_, source, "bob").evaluation.question(), nullptr);
  bool is_granted = false;
  context_.permits.Take("ada", [&is_granted] { is_granted = true; });
  context_.permits.Return("bob");
  EXPECT_FALSE(is_granted);
  context_.permits.Return("ada");
  EXPECT_TRUE(is_granted);
}

// Every key is absent.
class KeysAhead : public ScriptPauses {
 protected:
  static constexpr size_t kKeys = 3000;

  void RunToEnd(const std::string& source, bool refuses_guesses = false) {
    PausingScript script(context_, source);
    for (Question* asked; (asked = script.evaluation.question()) != nullptr; ++pauses_) {
      fetched_ += asked->keys.size();
      if (refuses_guesses && asked->is_optional) asked->error = node::Overloaded("no");
      asked->answer.assign(asked->keys.size(), kv::redis::EncodeCopy({}));
      script.evaluation.Continue({});
    }
    EXPECT_EQ(script.reply(), "$-1\r\n");
    conditions_ = script.evaluation.result().commit.conditions.size();
  }
  static std::string WithList(const std::string& loop) {
    return "for i = 1, 3000 do redis.call('rpush', 'ids', redis.sha1hex(i)) end " + loop;
  }

  size_t pauses_ = 0;
  size_t fetched_ = 0;
  size_t conditions_ = 0;
};

class KeyLoops : public KeysAhead, public testing::WithParamInterface<const char*> {};

TEST_P(KeyLoops, FetchManyKeysAtATime) {
  RunToEnd(WithList(GetParam()));
  EXPECT_EQ(conditions_, 1 + 2 * kKeys);
  EXPECT_LT(pauses_, 100U);
  EXPECT_LT(fetched_, 3 * conditions_);
}

INSTANTIATE_TEST_SUITE_P(
    , KeyLoops,
    testing::Values("for _, id in ipairs(redis.call('lrange', 'ids', 0, -1)) do"
                    "  redis.call('get', 'job:' .. id) redis.call('get', id .. ':log') end",
                    "for i = 1, 3000 do local id = redis.call('lpop', 'ids')"
                    "  redis.call('del', 'job:' .. id) redis.call('del', id .. ':log') end",
                    "for i = 1, 3000 do local id = redis.call('rpop', 'ids')"
                    "  redis.call('del', 'job:' .. id, id .. ':log') end",
                    "for i = 1, 3000 do redis.call('mget', 'a7:' .. i, 'b:' .. i .. ':x') end"));

TEST_F(KeysAhead, WrongGuessesAreFewAndNoConditions) {
  RunToEnd("for i = 1, 3000 do redis.call('get', redis.sha1hex(i) .. 1) end");
  EXPECT_EQ(conditions_, kKeys);
  EXPECT_LT(fetched_, kKeys + kKeys / 10);
}

TEST_F(KeysAhead, AFailedGuessDoesNotFailTheScript) {
  RunToEnd("for i = 1, 3000 do redis.call('get', i) end", /*refuses_guesses=*/true);
  EXPECT_EQ(conditions_, kKeys);
  EXPECT_EQ(pauses_, kKeys + 1);
}

TEST(ScriptText, OnlyLiteralCallsOnKeysCountAsDeclared) {
  const auto is_declared = [](const char* source) {
    return lua::Script::FromSource(source)->names_only_declared_keys;
  };
  EXPECT_TRUE(is_declared(
      "if redis.call('get', KEYS[1]) == ARGV[1] then redis.pcall(\"DEL\",KEYS[1]) end"));
  for (const char* source : {"redis.call('get', KEYS[1] .. 'x')", "redis.call('del', KEYS[1], 'x')",
                             "local call = redis.call", "KEYS[1] = 'x' redis.call('get', KEYS[1])",
                             "redis.call('lpush', KEYS[1], 1)", "redis.call('"}) {
    EXPECT_FALSE(is_declared(source)) << source;
  }
}

}  // namespace
}  // namespace flotilla::server::scripts
