#include "tests/simulation/expiry/call_draws.h"

#include <algorithm>
#include <utility>

#include "sharding/slot.h"
#include "tests/simulation/expiry/resp_text.h"

namespace flotilla::simulation {

namespace {

using Form = KeyCall::Form;

// Each command in the arguments follows the number of its words.
constexpr char kRunCommands[] = R"(
local replies, at = {}, 1
while ARGV[at] do
  replies[#replies + 1] = redis.pcall(unpack(ARGV, at + 1, at + ARGV[at]))
  at = at + 1 + ARGV[at]
end
return replies)";

}  // namespace

CallDraws::CallDraws(Random& random, CommandDraws::Mood mood, NodeIndex node)
    : random_(random), mood_(mood), draws_(random, mood), call_{.node = node} {}

void CallDraws::Connect(const JudgedGroup& group, size_t member) {
  call_.connection = group.id * (kMembers + 1) + member;
  call_.resp3 = (group.id + member) % 3 == 0;
}

KeyCall CallDraws::OnGroup(JudgedGroup& group, size_t member) {
  Connect(group, member);
  const bool is_watching = member == 0 && group.watching_at.has_value();
  if (is_watching) call_.node = *group.watching_at;
  // A transaction of unknown outcome still needs the model's watched keys.
  if (mood_.may_write && member == 0 && group.IsAtRest() && random_.Chance(1, 6)) {
    AddWatch(group);
  } else if (mood_.uses_scripts && random_.Chance(1, 3)) {
    AddScript(group, draws_.Commands(group));
  } else if (group.spans_slots || (mood_.may_write && random_.Chance(1, is_watching ? 2 : 8))) {
    AddTransaction(group, member == 0);
  } else if (random_.Chance(1, mood_.hurries ? 2 : 3)) {
    call_.form = Form::kNative;
    call_.in_session = random_.Chance(1, 2);
    KeyStep& step = call_.parts.emplace_back(KeyCall::Part{.group = &group}).step;
    step.writes = mood_.may_write && random_.Chance(3, 5);
    if (step.writes) step.write = draws_.NativeWrite(group);
    if (!step.writes) step.read = draws_.NativeRead(group);
  } else {
    for (const KeyWords& words : draws_.Commands(group)) call_.Add(group, words);
  }
  return std::move(call_);
}

void CallDraws::AddWatch(JudgedGroup& group) {
  if (!group.watching_at.has_value()) {
    call_.AddToStep(group, {"unwatch"});
    call_.places.clear();
    group.watching_at = call_.node;
    group.watch_failed = false;
  }
  call_.Add(group, draws_.Expand(group, group.spans_slots ? "watch A" : "watch A |A"));
}

void CallDraws::AddTransaction(JudgedGroup& group, bool is_watcher) {
  bool is_guarded = is_watcher && std::exchange(group.watching_at, std::nullopt).has_value();
  if (is_guarded && random_.Chance(1, 8)) {
    const bool resets = !call_.resp3 && random_.Chance(1, 2);
    call_.AddFixed({resets ? "reset" : "unwatch"}, resets ? "+RESET\r\n" : kRespOk);
    is_guarded = false;
  }
  call_.AddFixed({"multi"}, kRespOk);
  const uint64_t ending = random_.Below(16);
  const bool runs = ending > 1 && !(is_guarded && group.watch_failed);
  for (const KeyWords& words : draws_.Commands(group)) {
    for (const KeyWords& one : {KeyWords{"echo", "1"}, words}) {
      if (one != words && !random_.Chance(1, 12)) continue;
      if (runs) Queue(group, one);
      if (!runs) call_.AddFixed(one, "+QUEUED\r\n");
    }
  }
  if (runs) {
    AddExec();
    call_.parts[0].step.is_guarded = is_guarded;
  } else if (ending == 0) {
    call_.AddFixed({"discard"}, kRespOk);
  } else if (ending == 1) {
    call_.AddFixed(draws_.Expand(group, "get|getset,A,V,A|dbsize|ttl,1,2"), "-");
    call_.AddFixed({"exec"}, "-EXECABORT");
  } else {
    call_.AddFixed({"exec"}, call_.resp3 ? "_\r\n" : "*-1\r\n");
  }
}

void CallDraws::AddScript(JudgedGroup& group, const std::vector<KeyWords>& commands) {
  call_.form = Form::kTransaction;
  KeyWords eval{"eval", kRunCommands, std::to_string(group.keys.size())};
  eval.insert(eval.end(), group.keys.begin(), group.keys.end());
  for (const KeyWords& words : commands) {
    eval.push_back(std::to_string(words.size()));
    eval.insert(eval.end(), words.begin(), words.end());
    call_.AddToStep(group, words);
  }
  call_.commands = {eval};
  call_.parts[0].step.is_script = call_.parts[0].step.runs_on_copies = true;
}

void CallDraws::Queue(JudgedGroup& group, const KeyWords& words) {
  call_.AddFixed(words, "+QUEUED\r\n");
  call_.AddToStep(group, words);
}

void CallDraws::AddExec() {
  call_.form = Form::kTransaction;
  call_.commands.push_back({"exec"});
}

KeyCall CallDraws::Survey(JudgedGroup& group) {
  Connect(group, kMembers);
  if (group.spans_slots) call_.AddFixed({"multi"}, kRespOk);
  for (const std::string& key : group.keys) {
    for (const char* name : {"get", "hgetall", "pttl", "pexpiretime"}) {
      if (group.spans_slots) Queue(group, {name, key});
      if (!group.spans_slots) call_.Add(group, {name, key});
    }
  }
  if (group.spans_slots) AddExec();
  return std::move(call_);
}

KeyCall CallDraws::WalkOfHash(JudgedGroup& group) {
  Connect(group, kMembers);
  call_.form = Form::kFields;
  call_.cursor_at = 2;
  call_.commands = {draws_.Expand(group, "hscan H 0 |count,25|count,70")};
  call_.AddToStep(group, {"walk-hash", call_.commands[0][1]});
  return std::move(call_);
}

KeyCall CallDraws::AcrossGroups(const Groups& groups) {
  Connect(*groups[0], kMembers);
  const uint64_t choice = random_.Below(mood_.may_write ? 6 : 3);
  if (choice == 0) return Values(groups);
  if (choice == 1 || choice == 3) {
    call_.form = Form::kSum;
    AddOnKeys(groups, draws_.Expand(*groups[0], choice == 1 ? "exists|touch" : "del|unlink")[0]);
  } else if (choice == 4) {
    call_.form = Form::kOk;
    AddOnKeys(groups, "mset");
  } else {
    const char* const pattern = choice == 2 ? "get|pttl|pttl|type A"
                                            : "incr,A|append,A,V|pexpire,A,M|getdel,A|pttl,A|get,A";
    for (size_t pass = 0; pass < std::max<size_t>(1, 12 / groups.size()); ++pass) {
      for (JudgedGroup* group : groups) call_.Add(*group, draws_.Expand(*group, pattern));
    }
  }
  return std::move(call_);
}

KeyCall CallDraws::Values(const Groups& groups) {
  Connect(*groups[0], kMembers);
  call_.form = Form::kValues;
  AddOnKeys(groups, "mget");
  return std::move(call_);
}

void CallDraws::AddOnKeys(const Groups& groups, const std::string& name) {
  Groups order = groups;
  if (groups.size() <= kMembers) order.insert(order.end(), groups.begin(), groups.end());
  random_.Shuffle(order);
  KeyWords& all = call_.commands.emplace_back(KeyWords{name});
  for (JudgedGroup* group : order) {
    KeyWords words{name, random_.Pick(group->keys)};
    if (name == "mset") words.push_back(draws_.Value());
    all.insert(all.end(), words.begin() + 1, words.end());
    call_.AddToStep(*group, std::move(words));
  }
}

KeyCall CallDraws::MassExpiry(const Groups& groups) {
  Connect(*groups[0], kMembers);
  const auto slot_of = [](const JudgedGroup* group) { return sharding::SlotOf(group->keys[0]); };
  const bool is_atomic =
      mood_.uses_scripts || std::ranges::all_of(groups, [&](const JudgedGroup* group) {
        return slot_of(group) == slot_of(groups[0]);
      });
  if (is_atomic) call_.AddFixed({"multi"}, kRespOk);
  const uint64_t ttl_ms = random_.Between(1, CommandDraws::kTtlMax.count() / 2);
  for (JudgedGroup* group : groups) {
    const uint64_t more_ms = random_.Chance(1, 8) ? random_.Below(ttl_ms) : 0;
    const KeyWords words{"set", group->keys[0], "1", "px", std::to_string(ttl_ms + more_ms)};
    if (is_atomic) Queue(*group, words);
    if (!is_atomic) call_.Add(*group, words);
  }
  if (is_atomic) AddExec();
  return std::move(call_);
}

KeyCall CallDraws::Renewal(const Groups& groups) {
  Connect(*groups[0], kMembers);
  const std::string ttl_ms = std::to_string(CommandDraws::kTtlMax.count());
  for (JudgedGroup* group : groups) {
    call_.Add(*group, {"pttl", group->keys[0]});
    if (mood_.may_write) call_.Add(*group, {"set", group->keys[0], "1", "px", ttl_ms});
  }
  return std::move(call_);
}

// A walk is not atomic, so it says little about a group that a write may yet change.
void CallDraws::AskFor(JudgedGroup& group, const KeyWords& words) {
  if (group.IsAtRest()) return call_.AddToStep(group, words);
  call_.unjudged_keys.insert(words[1]);
}

KeyCall CallDraws::Listing(const Groups& groups, const std::string& prefix) {
  Connect(*groups[0], kMembers);
  call_.form = Form::kListing;
  // Each pattern, and the last letters that it rules out.
  const auto [pattern, ruled_out] = random_.Pick<std::pair<std::string, std::string>>(
      {{"*", ""}, {"*[^a]", "a"}, {"?*}[b-c0-9]*", "a"}, {"\\{*[ac0-9]", "b"}});
  KeyWords words{"keys", prefix + pattern};
  std::string type;
  if (random_.Chance(2, 3)) {
    call_.cursor_at = 1;
    words = {"scan",           "0",     "match",
             prefix + pattern, "count", std::to_string(4 << random_.Below(6))};
    type = random_.Pick<std::string>({"", "", "hash", "string"});
    if (!type.empty()) words.insert(words.end(), {"type", type});
  }
  call_.commands = {words};
  for (JudgedGroup* group : groups) {
    for (const std::string& key : group->keys) {
      if (ruled_out.find(key.back()) != std::string::npos) continue;
      AskFor(*group, type.empty() ? KeyWords{"exists", key} : KeyWords{"has-type", key, type});
    }
  }
  return std::move(call_);
}

KeyCall CallDraws::OnAllKeys(const Groups& groups) {
  Connect(*groups[0], kMembers);
  const bool flushes = mood_.may_write && random_.Chance(1, 8);
  const bool counts = random_.Chance(3, 4);
  call_.form = flushes ? Form::kFlush : (counts ? Form::kSum : Form::kRandomKey);
  call_.commands = {flushes ? draws_.Expand(*groups[0], "flushdb|flushall |sync|async")
                            : KeyWords{counts ? "dbsize" : "randomkey"}};
  for (JudgedGroup* group : groups) {
    for (const std::string& key : group->keys) AskFor(*group, {flushes ? "del" : "exists", key});
  }
  return std::move(call_);
}

}  // namespace flotilla::simulation
