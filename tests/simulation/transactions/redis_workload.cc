#include "tests/simulation/transactions/redis_workload.h"

#include <chrono>
#include <map>
#include <memory>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tests/simulation/expiry/resp_text.h"

namespace flotilla::simulation {

namespace {

constexpr char kHashPrefix[] = "h/";

// The arguments are the padding, whether to fail, and three for each step: its number of keys, its
// field and its element.
constexpr char kListScript[] = R"(
local call, shown, last = redis.call, {}, 0
for at = 3, #ARGV, 3 do
  local first, field, element = last + 1, ARGV[at + 1], ARGV[at + 2]
  local key = KEYS[first]
  last = last + ARGV[at]
  if element ~= '' and field ~= '' then
    for i = first, last do
      if call('exists', KEYS[i]) == 1 then key = KEYS[i] end
    end
    local words = {field, (call('hget', key, field) or '') .. element}
    for i = 1, call('hlen', key) == 0 and 2 * ARGV[1] or 0 do words[i + 2] = i end
    call('hset', key, unpack(words))
  elseif element ~= '' and element % 2 == 0 then
    call('append', key, element)
  elseif element ~= '' then
    call('set', key, (call('get', key) or '') .. element)
  end
  for i = first, last do
    shown[i] = field == '' and call('get', key) or field ~= '' and call('hget', KEYS[i], field)
  end
end
if ARGV[2] == 'fail' then error('as planned') end
return shown)";

// All names of a hash begin alike.
std::string NameOfFieldList(const std::string& key, const std::string& field) {
  return key.substr(0, key.find('{')) + field;
}

// Collects the strings and nils of a reply, at any depth.
void CollectValues(const std::string& reply, std::vector<std::optional<std::string>>& values) {
  for (const std::string& item : RespItems(reply)) CollectValues(item, values);
  if (!reply.starts_with('$')) return;
  values.push_back(reply == RespLine('$', -1) ? std::nullopt : std::optional(RespText(reply)));
}

}  // namespace

std::string RedisWorkload::Step::ListName() const {
  return field.empty() ? keys[0] : NameOfFieldList(keys[0], field);
}

RedisWorkload::RedisWorkload(ClusterRun& run, RedisPort& port, ListWorkload& lists)
    : run_(run),
      port_(port),
      lists_(lists),
      random_(run.world.Stream("redis workload")),
      padding_(random_.Pick<int>({0, 0, 125, 140})),
      hashes_(3) {
  const std::vector<KeyGroup>& groups = run.options.client.workload.groups;
  for (size_t hash = 0; hash < hashes_.size(); ++hash) {
    for (size_t name = 0; name <= hash; ++name) {
      const std::string& tag = groups[(hash + name / 2) % groups.size()].tag;
      hashes_[hash].push_back(absl::StrCat(kHashPrefix, hash, "/{", tag, "}", name));
    }
  }
}

RedisWorkload::Step RedisWorkload::DrawStep(bool may_write) {
  const std::string mortal = lists_.NewestMortalKey();
  if (!mortal.empty() && random_.Chance(1, 5)) return {{mortal}};
  Step step{{lists_.DrawList()}};
  if (random_.Chance(2, 5)) {
    step = {random_.Pick(hashes_), absl::StrCat(lists_.Prefix(), random_.Below(2))};
  }
  if (may_write && random_.Chance(2, 3)) step.element = lists_.NewElement();
  return step;
}

RedisWorkload::Step RedisWorkload::AppendToNewList() {
  return {{absl::StrCat(kListPrefix, "r", random_.Below(1'000'000))}, "", lists_.NewElement()};
}

RedisWorkload::Steps RedisWorkload::DrawSteps(bool may_write) {
  Steps steps(random_.Between(1, 4));
  for (Step& step : steps) step = DrawStep(may_write);
  return steps;
}

void RedisWorkload::AddScript(Plan& plan, const Steps& steps, bool fails) {
  KeyWords words{random_.Chance(1, 2) ? "eval" : "eval_ro", kListScript, ""};
  KeyWords arguments{absl::StrCat(padding_), fails ? "fail" : ""};
  for (const Step& step : steps) {
    if (!step.element.empty()) words[0] = "eval";
    words.insert(words.end(), step.keys.begin(), step.keys.end());
    arguments.insert(arguments.end(), {absl::StrCat(step.keys.size()), step.field, step.element});
    if (!fails) plan.shown.insert(plan.shown.end(), step.keys.size(), plan.steps.size());
    plan.steps.push_back(step);
  }
  words[2] = absl::StrCat(words.size() - 3);
  words.insert(words.end(), arguments.begin(), arguments.end());
  plan.commands.push_back(std::move(words));
}

void RedisWorkload::AddCommands(Plan& plan, const Step& step) {
  // No command appends to a field.
  if (!step.element.empty() && !step.field.empty()) return AddScript(plan, {step});
  for (const std::string& key : step.keys) {
    KeyWords words{"append", key, step.element};
    if (step.element.empty()) {
      words = step.field.empty() ? KeyWords{"get", key} : KeyWords{"hget", key, step.field};
      plan.shown.push_back(plan.steps.size());
    }
    plan.commands.push_back(std::move(words));
  }
  plan.steps.push_back(step);
}

// At most one of the other names exists, so the other renames fail.
void RedisWorkload::AddRename(Plan& plan) {
  const KeyWords& names = hashes_[random_.Between(1, 2)];
  const std::string& target = random_.Pick(names);
  for (const std::string& name : names) {
    if (name == target) continue;
    plan.commands.push_back({random_.Chance(1, 2) ? "rename" : "renamenx", name, target});
  }
}

void RedisWorkload::UseLists(const Done& done) {
  const uint64_t choice = random_.Below(22);
  if (choice > 19) return RaceWithExpiry(done);
  if (choice < 2) return UseHotKey(done);
  if (choice < 5) return WriteAfterWatch(done);
  Plan plan{"redis.multi", port_.Connect()};
  if (choice < 8) AddRename(plan);
  if (choice < 11) return Transact(std::move(plan), DrawSteps(random_.Chance(3, 4)), done);
  if (choice < 12) {
    plan.mark = "redis.rename";
    AddRename(plan);
  } else {
    const bool may_write = choice > 14;
    const bool fails = choice == 19;
    plan.mark = may_write ? "redis.script" : "redis.reading_script";
    if (fails) plan.mark = "redis.failing_script";
    AddScript(plan, DrawSteps(may_write), fails);
  }
  Send(plan, done);
}

// Scripts that meet at a node share a commit. Those of other nodes conflict with it.
void RedisWorkload::UseHotKey(const Done& done) {
  Step step{{lists_.DrawList()}};
  if (random_.Chance(1, 3)) step = {hashes_[0], lists_.Prefix() + "0"};
  const NodeIndex busiest = port_.Connect().node;
  const auto unanswered = std::make_shared<uint64_t>(random_.Between(3, 8));
  const Done count = [unanswered, done] {
    if (--*unanswered == 0) done();
  };
  for (uint64_t left = *unanswered; left > 0; --left) {
    Plan plan{"redis.hot_key", random_.Chance(1, 2) ? port_.Connect(busiest) : port_.Connect()};
    step.element = random_.Chance(3, 4) ? lists_.NewElement() : "";
    if (random_.Chance(1, 4)) {
      AddCommands(plan, step);
    } else {
      AddScript(plan, {step});
    }
    run_.After(random_.Exponential(std::chrono::milliseconds(1 << random_.Below(5))),
               [this, plan, count] { Send(plan, count); });
  }
}

// It replaces the list that it has read, or writes only another, which would allow write skew.
void RedisWorkload::WriteAfterWatch(const Done& done) {
  Step step{{lists_.DrawList()}};
  if (random_.Chance(1, 2)) step = {hashes_[0], lists_.Prefix() + "0"};
  Plan read{"redis.watch", port_.Connect(), {{"watch", step.keys[0], lists_.DrawList()}}};
  AddCommands(read, step);
  const auto write = [this, step, done, connection = read.connection](const std::string& reply) {
    if (FateOf(reply) != CallFate::kCommitted) return done();
    Plan plan{"redis.watch_held", connection, {}, {ReadOf(step, RespText(reply))}};
    if (random_.Chance(1, 2)) {
      plan.steps = {{step.keys, step.field, lists_.NewElement()}};
      const std::string list = RespText(reply) + plan.steps[0].element;
      plan.commands = {step.field.empty() ? KeyWords{"set", step.keys[0], list}
                                          : KeyWords{"hset", step.keys[0], step.field, list}};
      return Transact(std::move(plan), DrawSteps(/*may_write=*/true), done);
    }
    const Step other = AppendToNewList();
    Transact(std::move(plan), {other}, done);
    // If this write follows the check of the watched key, a read after it must see the append.
    SendPlain({step.keys, step.field, lists_.NewElement()},
              [this, other] { SendPlain({other.keys}, [] {}); });
  };
  port_.Send(read.connection, read.commands, write);
}

// Several transactions read a key during its short life, so one may be half prepared at its end.
void RedisWorkload::RaceWithExpiry(const Done& done) {
  const Step mortal{{absl::StrCat(kMortalPrefix, "r", random_.Next())}};
  const uint64_t ttl_ms = random_.Between(5, 40);
  const auto race = [this, mortal, ttl_ms, done](const std::string& reply) {
    if (FateOf(reply) != CallFate::kCommitted) return done();
    lists_.ExpectEndOf(mortal.keys[0]);
    Steps appends(4);
    for (Step& append : appends) {
      append = AppendToNewList();
      run_.After(std::chrono::milliseconds(random_.Below(ttl_ms)), [this, mortal, append] {
        Transact({"redis.multi", port_.Connect()}, {mortal, append}, [] {});
      });
    }
    run_.After(std::chrono::milliseconds(ttl_ms), [this, mortal, appends, done] {
      ReadAfterEnd(mortal, appends, /*tries=*/8);
      done();
    });
  };
  port_.Send(port_.Connect(), {{"set", mortal.keys[0], "", "px", absl::StrCat(ttl_ms)}}, race);
}

// Whoever sees that the key is gone must then see the writes of every transaction that found it.
void RedisWorkload::ReadAfterEnd(const Step& mortal, const Steps& later, int tries) {
  Plan plan{"redis.plain", port_.Connect()};
  AddCommands(plan, mortal);
  const auto next = [=, this, invoked = run_.world.now()](const std::string& reply) {
    Record(plan, invoked, reply);
    if (reply == RespBulk("") && tries > 1) return ReadAfterEnd(mortal, later, tries - 1);
    for (const Step& step : later) SendPlain({step.keys}, [] {});
  };
  port_.Send(plan.connection, plan.commands, next);
}

void RedisWorkload::SendPlain(const Step& step, const Done& done) {
  Plan plan{"redis.plain", port_.Connect()};
  AddCommands(plan, step);
  Send(plan, done);
}

void RedisWorkload::Transact(Plan plan, const Steps& steps, const Done& done) {
  for (const Step& step : steps) AddCommands(plan, step);
  plan.commands.insert(plan.commands.begin(), KeyWords{"multi"});
  plan.commands.push_back({"exec"});
  Send(plan, done);
}

void RedisWorkload::Send(const Plan& plan, const Done& done) {
  port_.Send(plan.connection, plan.commands,
             [this, plan, done, invoked = run_.world.now()](const std::string& reply) {
               Record(plan, invoked, reply);
               done();
             });
}

CallFate RedisWorkload::FateOf(const std::string& reply) {
  const KeyFate fate = FateOfReply(reply);
  if (fate == KeyFate::kUnknown) return CallFate::kUnknown;
  if (fate == KeyFate::kRefused || reply == RespLine('*', -1)) return CallFate::kAborted;
  if (reply.starts_with('-') && !reply.starts_with("-ERR no such key") &&
      reply.find("as planned") == std::string::npos) {
    run_.record.Fail("answer: a Redis client gets " + reply);
  }
  return CallFate::kCommitted;
}

void RedisWorkload::Record(const Plan& plan, Duration invoked, const std::string& reply) {
  ListCall call{invoked, run_.world.now(), FateOf(reply), plan.watched};
  if (call.fate == CallFate::kUnknown) run_.record.Mark("redis.unknown");
  if (reply == RespLine('*', -1)) {
    if (plan.watched.empty()) run_.record.Fail("answer: EXEC aborts without a watched key");
    run_.record.Mark("redis.watch_broke");
  }
  std::map<size_t, std::optional<std::string>> joined;  // by step
  if (call.fate == CallFate::kCommitted) {
    run_.record.Mark(plan.mark);
    std::vector<std::optional<std::string>> values;
    CollectValues(reply, values);
    if (values.size() != plan.shown.size()) return run_.record.Fail("answer: lists in " + reply);
    for (size_t i = 0; i < values.size(); ++i) {
      std::optional<std::string>& list = joined[plan.shown[i]];
      if (values[i].has_value()) list = list.value_or("") + *values[i];
    }
  }
  for (size_t i = 0; i < plan.steps.size(); ++i) {
    const Step& step = plan.steps[i];
    for (const uint64_t element : ParseList(step.element)) {
      call.steps.push_back(ListStep::Append(step.ListName(), element));
    }
    if (joined.contains(i)) call.steps.push_back(ReadOf(step, joined[i]));
  }
  lists_.Record(std::move(call));
}

ListStep RedisWorkload::ReadOf(const Step& step, const std::optional<std::string>& value) const {
  const kv::Row row{.value = value.value_or("")};
  return lists_.ReadOf(step.ListName(), value.has_value() ? &row : nullptr);
}

void RedisWorkload::StartContest() {
  const std::string script = "for _, key in ipairs(KEYS) do redis.call('incr', key) end";
  const std::string hot = "n/hot";
  const std::string other = absl::StrCat("n/", random_.Below(100));
  for (const KeyWords& command :
       {KeyWords{"eval", script, "1", hot}, KeyWords{"eval", script, "2", hot, other},
        KeyWords{"eval", script, "2", other, hot}}) {
    ++contestants_;
    Contend(command);
    Contend({"incr", hot});
  }
}

void RedisWorkload::Contend(const KeyWords& command) {
  port_.Send(port_.Connect(), {command}, [this, command](const std::string& reply) {
    if (FateOf(reply) == CallFate::kCommitted && command[0] == "eval") {
      --contestants_;
    } else if (has_contestants()) {
      run_.After(std::chrono::milliseconds(1), [this, command] { Contend(command); });
    }
  });
}

void RedisWorkload::AddListsOfFields(const ValuesByKey& values, ListsByKey& lists) {
  for (const auto& [name, value] : values) {
    const size_t end_of_key = name.find(absl::StrCat(kBeforeField, kListPrefix));
    if (end_of_key == std::string::npos) continue;
    Elements& list = lists[NameOfFieldList(name, name.substr(end_of_key + 1))];
    for (const uint64_t element : ParseList(value)) list.push_back(element);
  }
}

}  // namespace flotilla::simulation
