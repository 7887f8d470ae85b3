#include <atomic>
#include <chrono>
#include <initializer_list>
#include <string>
#include <utility>
#include <vector>

#include "server/core/lua/interpreter.h"
#include <gmock/gmock.h>

namespace flotilla::server::lua {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::StartsWith;

constexpr ScriptLimits kSmallLimits{
    .instructions = 1'000'000, .memory_bytes = 2 << 20, .cpu_time = std::chrono::hours(1)};

// Its commands reply with their last word, and the command `kill` stops the script.
struct LuaHost {
  explicit LuaHost(ScriptLimits limits = kSmallLimits) : interpreter(limits) {}

  Outcome Run(const std::string& source) {
    const Script script = Script::FromSource(source).value();
    const std::vector<std::string> keys = {"key"};
    std::atomic<bool> stop = false;
    return interpreter.Run({script, keys, arguments, resp3, seed, &stop},
                           [&](kv::redis::Words words, bool) {
                             if (words[0] == "kill") stop = true;
                             last_command = std::move(words);
                             return last_command.back();
                           });
  }

  void ExpectTrue(std::initializer_list<std::string> expressions) {
    for (const std::string& each : expressions)
      EXPECT_EQ(Run("return " + each).reply, ":1\r\n") << each;
  }

  void ExpectAborted(const char* cause, std::initializer_list<std::string> sources) {
    for (const std::string& source : sources) {
      const Outcome outcome = Run(source);
      EXPECT_TRUE(outcome.is_aborted) << source;
      EXPECT_THAT(outcome.reply, HasSubstr(cause)) << source;
      ExpectTrue({"true"});
    }
  }

  Interpreter interpreter;
  std::vector<std::string> arguments = {"+OK\r\n"};
  bool resp3 = false;
  uint64_t seed = 0;
  kv::redis::Words last_command;
};

TEST(Lua, ShebangSetsFlagsAndKeepsLineNumbers) {
  EXPECT_TRUE(Script::FromSource("#!lua flags=allow-oom,no-writes\n")->no_writes);
  EXPECT_FALSE(Script::FromSource("#!lua flags=\n")->no_writes);
  for (const char* source : {"#!lua", "#!js\n", "#!lua a=b\n", "#!lua flags=x\n"}) {
    EXPECT_FALSE(Script::FromSource(source).ok()) << source;
  }
  EXPECT_THAT(LuaHost().Run("#!lua\nerror('x')").reply, StartsWith("-ERR user_script:2: x"));
}

TEST(Lua, CompileChecksTheSyntaxAndRunsNothing) {
  Interpreter interpreter;
  EXPECT_EQ(interpreter.Compile(*Script::FromSource("error('x')")), std::nullopt);
  EXPECT_THAT(interpreter.Compile(*Script::FromSource("return (")).value(),
              StartsWith("-ERR Error compiling script (new function): user_script:1:"));
}

TEST(Lua, ValuesBecomeRepliesInTheClientsProtocol) {
  const char* source = R"(return {-3.9, true, false, {ok='a\r\nb'}, {map={{double=.5}}}, nil, 1})";
  LuaHost host;
  EXPECT_EQ(host.Run(source).reply, "*5\r\n:-3\r\n:1\r\n$-1\r\n+a  b\r\n*2\r\n:1\r\n$3\r\n0.5\r\n");
  host.resp3 = true;
  EXPECT_EQ(host.Run(source).reply, "*5\r\n:-3\r\n:1\r\n_\r\n+a  b\r\n%1\r\n:1\r\n,0.5\r\n");
}

TEST(Lua, RepliesSurviveTheWayThroughAScript) {
  LuaHost host;
  host.resp3 = true;
  for (const char* reply : {"+OK\r\n", "-NO way\r\n", "*2\r\n:-1\r\n$2\r\n\r\n\r\n", "_\r\n",
                            "%1\r\n:1\r\n#f\r\n", "~1\r\n,1.5\r\n", "(12\r\n", "=5\r\ntxt:a\r\n"}) {
    host.arguments = {reply};
    EXPECT_EQ(host.Run("redis.setresp(3) return redis.pcall('x', ARGV[1])").reply, reply);
  }
  host.ExpectTrue({R"(redis.call('x', '$-1\r\n') == false)"});
}

TEST(Lua, CommandsGetNumbersWithAllTheirDigits) {
  LuaHost host;
  host.Run("redis.call('SET', KEYS[1], 2^53 - 1, 0.1, ARGV[1])");
  EXPECT_THAT(host.last_command,
              ElementsAre("set", "key", "9007199254740991", "0.10000000000000001", "+OK\r\n"));
}

TEST(Lua, AFailedCommandRaisesAnErrorThatKeepsEarlierWrites) {
  LuaHost host;
  host.arguments = {"-NO way\r\n"};
  const char* source = "\nredis.call('x', ARGV[1])";
  const Outcome outcome = host.Run(source);
  EXPECT_EQ(outcome.reply,
            "-NO way script: " + Script::FromSource(source)->sha + ", on @user_script:2.\r\n");
  EXPECT_FALSE(outcome.is_aborted);
  host.ExpectTrue({"select(2, pcall(redis.call, 'x', ARGV[1])) == 'NO way'"});
}

TEST(Lua, LibrariesGiveTheResultsOfRedis) {
  LuaHost().ExpectTrue({
      "redis.sha1hex('') == 'da39a3ee5e6b4b0d3255bfef95601890afd80709'",
      "redis.error_reply('word').err == 'ERR word'",
      R"(cjson.encode(cjson.decode('{"a": [1, null]}')) == '{"a":[1,null]}')",
      R"(cmsgpack.pack({-129, 256, {a=true}}) == '\147\209\255\127\205\1\0\129\161a\195')",
      "cmsgpack.unpack(cmsgpack.pack({a={0.1, -2^40}})).a[2] == -2^40",
      R"(struct.pack('>!2bhs', 1, -2, 'a') == '\1\0\255\254a\0')",
      R"(table.concat({struct.unpack('<hBc0', '\254\255\2abc')}, ' ') == '-2 ab 6')",
      "table.concat({('k=(a(b))!'):find('^(%w+)=()%b()')}, ' ') == '1 8 k 3'",
      "('aa bc dd'):gsub('%f[a-z](.)%1', '<%1%0>') == '<aaa> bc <ddd>'",
      "('ab'):gsub('x*', '-') == '-a-b-'",
      "(' a b '):match('^%s*(.-)%s?$') == 'a b'",
      "('ab'):rep(3):gmatch('[^a].+')() == 'babab'",
      "coroutine.wrap(function(a) coroutine.yield(a + 1) end)(1) == 2",
      "rawget(_G, 'redis') == redis and pairs(bit)(bit) ~= nil",
      "math.randomseed(10) or math.random(1000) == 879",
  });
}

TEST(Lua, TheSeedDeterminesRandomNumbers) {
  LuaHost host;
  const std::string first = host.Run("return math.random(1e9)").reply;
  EXPECT_EQ(host.Run("return math.random(1e9)").reply, first);
  ++host.seed;
  EXPECT_NE(host.Run("return math.random(1e9)").reply, first);
}

TEST(Lua, SharedTablesAreReadOnly) {
  LuaHost host;
  for (const std::string table :
       {"_G", "redis", "cjson", "getmetatable(_G)", "getmetatable('')", "getmetatable('').__index",
        "select(2, pairs(math))", "rawget(_G, 'table')"}) {
    for (const char* change :
         {"t.a = 1", "rawset(t, 1, 1)", "setmetatable(t, {})", "table.insert(t, 1)"}) {
      EXPECT_THAT(host.Run("local t = " + table + " " + change).reply, HasSubstr("readonly table"))
          << table << " " << change;
    }
  }
  EXPECT_THAT(host.Run("coroutine.wrap(function() loadstring('type = 1')() end)()").reply,
              HasSubstr("readonly table"));
}

TEST(Lua, SettingsEndWithTheRun) {
  LuaHost host;
  host.Run("KEYS[2] = 1 redis.setresp(3)");
  EXPECT_EQ(host.Run("return #KEYS == 2").reply, "$-1\r\n");
  host.ExpectTrue({"cjson.encode_number_precision(1) and cjson.encode(0.123) == '0.1'",
                   "cjson.encode(0.123) == '0.123'"});
}

TEST(Lua, FilesBytecodeAndFinalizersAreOutOfReach) {
  LuaHost host;
  for (const std::string name : {"io", "os", "debug", "require", "dofile", "loadfile", "print",
                                 "getfenv", "setfenv", "newproxy"}) {
    EXPECT_THAT(host.Run("return " + name).reply, HasSubstr("nonexistent global variable"));
  }
  host.ExpectTrue({"loadstring(string.dump(function() end)) == nil",
                   "load(string.dump(function() end):gmatch('.+')) == nil",
                   "load(('return true'):gmatch('.'))()"});
}

TEST(Lua, ExtremeIntegersDoNotOverflow) {
  LuaHost().ExpectTrue({"not pcall(unpack, {}, 0, 2^31 - 1)",
                        "not pcall(unpack, {}, -2^31, 2^31 - 1)",
                        "bit.tohex(255, -2^31) == '000000FF'", "({1})[-2^31] == nil",
                        "(''):rep(2^31 - 1) == ''", "not pcall(struct.unpack, 'bc0', '\\255')"});
}

TEST(Lua, SimilarLongStringsDoNotTakeQuadraticTime) {
  // Lua's own hash skips the five bytes before the last one.
  for (const char* length : {"200", "600"}) {
    LuaHost host(ScriptLimits{});
    host.arguments = {length};
    const char* source =
        "local prefix, t = ('x'):rep(ARGV[1]), {} "
        "for i = 10000, 50000 do t[prefix .. i .. '}'] = i end return t[prefix .. '12345}']";
    EXPECT_EQ(host.Run(source).reply, ":12345\r\n");
  }
}

TEST(Lua, AStringThatIsUsedAgainBeforeItIsSweptSurvives) {
  const char* source =
      "local kept = {} for i = 1, 5e4 do local garbage = {} kept[i % 500] = 's' .. i % 1100 "
      "if i > 500 and kept[(i - 499) % 500] ~= 's' .. (i - 499) % 1100 then return i end end";
  EXPECT_EQ(LuaHost({.cpu_time = std::chrono::hours(1)}).Run(source).reply, "$-1\r\n");
}

TEST(Lua, InputThatRedisHadToGuardAgainstIsHarmless) {
  LuaHost host;
  host.ExpectTrue({
      "pcall(loadstring('(function(' .. ('p,'):rep(190) .. '...) local a, b, c end)()'))",
      "loadstring('return [' .. ('='):rep(1e4) .. '[a]' .. ('='):rep(1e4) .. ']')() == 'a'",
      "not pcall(struct.pack, 'I2147483648', 1)",
      "not pcall(struct.unpack, 'b', 'a', 0)",
      "not pcall(struct.unpack, 'b', 'a', 2^62)",
      R"(not pcall(cmsgpack.unpack, '\219\255\255\255\255'))",
      R"(not pcall(cmsgpack.unpack, ('\1'):rep(1e4)))",
      "not pcall(setmetatable, cjson.null, {})",
  });
  EXPECT_THAT(host.Run(R"(error({err='NO\r\n+OK'}))").reply, StartsWith("-NO  +OK"));
}

TEST(Lua, AScriptCannotCatchALimit) {
  for (const auto& [cause, body] : {std::pair{"instruction limit", "while true do end"},
                                    {"memory limit", "local s = 'x' while true do s = s .. s end"},
                                    {"killed by user", "redis.call('kill', ARGV[1])"}}) {
    for (const std::string catcher : {"pcall(f)", "xpcall(f, f)", "xpcall(error, f)", "load(f)",
                                      "coroutine.resume(coroutine.create(f))"}) {
      LuaHost host;
      host.ExpectAborted(cause, {std::string("local function f() ") + body + " end " + catcher +
                                 " redis.call('late')"});
      EXPECT_NE(host.last_command, kv::redis::Words{"late"});
    }
  }
}

TEST(Lua, WorkInLibrariesCountsAsInstructions) {
  const std::string tree = "local t = {} for i = 1, 15 do t = {t, t, t, t} end return ";
  const std::string loop = "local s = ('1'):rep(1e5) for i = 1, 100 do ";
  LuaHost().ExpectAborted(
      "instruction limit",
      {
          "('a'):rep(50):find(('a*'):rep(50) .. 'b')",
          "table.insert({}, -2^31, 1)",
          tree + "t",
          tree + "cjson.encode(t)",
          tree + "cmsgpack.pack(t)",
          loop + "table.sort({s, s}) end",
          loop + "s:sub(1) end",
          loop + "s:find('2') end",
          loop + "math.max(s) end",
          loop + "loadstring(s) end",
          loop + "cjson.decode(s) end",
          loop + "collectgarbage() collectgarbage() end",
          loop + "redis.call('x', s, ARGV[1]) end",
          "for i = 1, 1e4 do redis.call('x', ARGV[1]) end",
          "for i = 1, 2e3 do coroutine.wrap(function() for j = 1, 900 do end end)() end",
      });
}

TEST(Lua, LibrariesKeepToTheMemoryLimit) {
  const std::string copies = "local s, t = ('x'):rep(1e5), {} for i = 1, 100 do t[i] = s end ";
  LuaHost({.memory_bytes = 2 << 20})
      .ExpectAborted("memory limit",
                     {
                         "('x'):rep(2^40)",
                         copies + "cjson.encode(t)",
                         copies + "cjson.new().encode(t)",
                         copies + "cmsgpack.pack(t)",
                         copies + "table.concat(t)",
                         copies + "redis.call(unpack(t))",
                         "cjson.decode('[' .. ('[],'):rep(1e5))",
                         ("local t, f = {}, function() coroutine.yield() end for i = 1, 100 do "
                          "t[i] = coroutine.create(f) end for i = 1, 100 do coroutine.resume(t[i], "
                          "unpack({}, 1, 7000)) end"),
                     });
}

TEST(Lua, TheHashPartOfATableIsLimited) {
  LuaHost host(ScriptLimits{});
  const std::string full = "local t = {} for i = 1, 2^17 do t[-i] = 1 end ";
  EXPECT_FALSE(host.Run(full).is_aborted);
  host.ExpectAborted("hash keys", {full + "t.more = 1"});
}

TEST(Lua, GarbageDoesNotExhaustTheMemory) {
  const char* source =
      "local kept, s = ('x'):rep(9e5), ('y'):rep(1e5) for i = 1, 100 do local t = s .. i end";
  EXPECT_EQ(LuaHost({.memory_bytes = 2 << 20}).Run(source).reply, "$-1\r\n");
}

TEST(Lua, CpuTimeEndsInstructionsOfUnknownCost) {
  LuaHost host({.cpu_time = {}});
  EXPECT_THAT(host.Run("local s = ('\\0'):rep(1e5) while s <= s do end").reply,
              HasSubstr("CPU time limit"));
}

TEST(Lua, RecursionCannotOverflowTheStack) {
  LuaHost host;
  host.ExpectAborted("stack limit", {"('a'):rep(1e5):find(('a?'):rep(1e5))",
                                     "local function f() ('a'):gsub('a', f) end f()"});
  EXPECT_THAT(host.Run("local t = {} t[1] = t return t").reply,
              testing::EndsWith("*1\r\n-ERR reached lua stack limit\r\n"));
  EXPECT_THAT(host.Run("cmsgpack.unpack(('\\145'):rep(1e5))").reply, HasSubstr("stack"));
}

TEST(Lua, AnOversizedReplyAbortsTheScript) {
  LuaHost(ScriptLimits{})
      .ExpectAborted("exceeds 10 MiB", {"local s = ('x'):rep(4e6) return {s, s, s}"});
}

}  // namespace
}  // namespace flotilla::server::lua
