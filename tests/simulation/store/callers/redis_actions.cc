// The Redis commands on keys: in pipelines, across slots, in MULTI and in scripts.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "flotilla/v1/kv.pb.h"
#include "server/core/lua/sha1.h"
#include "tests/simulation/store/callers/caller.h"
#include "tests/simulation/store/callers/nested_commands.h"
#include "tests/simulation/store/model/resp_text.h"

namespace flotilla::simulation::store {

namespace {

using Replies = RedisClient::Replies;

std::set<std::string> KeysOfAll(const std::vector<Words>& commands, bool only_written) {
  std::set<std::string> keys;
  for (const Words& words : commands) {
    if (only_written && !CommandWrites(words)) continue;
    for (const std::string& key : KeysOfCommand(words)) keys.insert(key);
  }
  return keys;
}

bool SpansSlots(const auto& keys) {
  return std::ranges::any_of(keys, [&keys](const std::string& key) {
    return sharding::SlotOf(key) != sharding::SlotOf(*keys.begin());
  });
}

sharding::Slot SlotOfCommand(const Words& words) {
  return sharding::SlotOf(KeysOfCommand(words)[0]);
}

bool RunsLikeScript(const Words& words) {
  static const std::set<std::string> kDivided = {"del",  "exists", "mget",
                                                 "mset", "touch",  "unlink"};
  return !kDivided.contains(words[0]) && SpansSlots(KeysOfCommand(words));
}

Step OrNothing(Step step) {
  return [step = std::move(step)](StepRun& run) {
    if (!run.Choose(true, true)) step(run);
  };
}

// Each slot has one chain of the commands that were served, and one of those that may have run.
// With `is_ordered`, all slots share these.
void RecordPipeline(Request& request, const std::vector<Words>& commands, const Replies& replies,
                    RedisDialect dialect, bool is_ordered = false) {
  std::map<std::pair<sharding::Slot, Ending>, std::vector<size_t>> chains;
  Ending best = Ending::kUnknown;
  request.access().may_need = std::exchange(request.access().needs, {});
  for (size_t i = 0; i < commands.size(); ++i) {
    const Ending ending = EndingOfReply(replies[i]);
    chains[{SlotOfCommand(commands[is_ordered ? 0 : i]), ending}].push_back(i);
    best = std::min(best, ending);
    if (ending == Ending::kServed) request.UsesSeparately(commands[i]);
    // A connection beyond a user's limit is refused whatever it sends, even if it was open before.
    if (replies[i].starts_with("-QUOTA") && !absl::StrContains(replies[i], " connections ") &&
        CommandOnlyRemoves(commands[i]))
      request.context().run.record.Fail("unexplained error: a quota refuses " + commands[i][0]);
  }
  request.End(best, absl::StrJoin(replies, ""));
  const std::set<std::string> writable = KeysOfAll(commands, true);
  for (const auto& [kind, indexes] : chains) {
    Chain& chain = request.Add(nullptr, writable, kind.second);
    chain.context.bypasses_log = writable.empty();
    chain.continues_in_next = kind.second == Ending::kServed && !writable.empty() &&
                              chains.contains({kind.first, Ending::kUnknown});
    chain.steps.clear();
    for (const size_t i : indexes) {
      const Step step = RunCommands({commands[i]}, Replies{replies[i]}, dialect);
      // Without its reply, a write may have been forbidden while its neighbours ran.
      const bool may_be_skipped = kind.second == Ending::kUnknown && CommandWrites(commands[i]) &&
                                  request.MayBeForbidden(commands[i]);
      chain.steps.push_back(may_be_skipped ? OrNothing(step) : step);
    }
  }
}

template <bool OnCollection>
void SendPipeline(Caller& caller, RedisClient& client) {
  CommandDraws draws = caller.DrawInSlot();
  std::vector<Words> commands = OnCollection ? draws.CollectionCommands(false) : draws.Commands();
  if (caller.random.Chance(1, 4)) {
    for (const Words& words : caller.DrawInSlot().Commands()) commands.push_back(words);
  }
  const RequestPtr request = caller.Begin(DescribeCommands(commands));
  for (const Words& words : commands) request->Uses(words);
  client.Send(commands, [=, &caller, resp3 = client.resp3()](const Replies& replies) {
    RecordPipeline(*request, commands, replies, {resp3});
    caller.done(EndingOfReply(replies.back()) == Ending::kServed);
  });
}

// A worker that pops a job's id must find the job, in whichever slot that is.
void StoreAndEnqueue(Caller& caller, RedisClient& client) {
  const std::vector<Words> commands = {
      caller.DrawInSlot().Expand("set,K,V|hset,H,F,V"),
      caller.DrawInSlot().Expand("lpush,L,E|rpush,L,E|zadd,Z,R,E|xadd,X,*,F,V")};
  const RequestPtr request = caller.Begin(DescribeCommands(commands));
  for (const Words& words : commands) request->Uses(words);
  client.Send(commands, [=, &caller, resp3 = client.resp3()](const Replies& replies) {
    RecordPipeline(*request, commands, replies, {resp3}, /*is_ordered=*/true);
    caller.done(EndingOfReply(replies.back()) == Ending::kServed);
  });
}

void FollowRedirection(Caller& caller, NodeIndex node, const std::vector<Words>& commands,
                       int hops_left) {
  const Endpoint to{node, {.user = caller.endpoint.login.user}, /*is_cluster_port=*/true};
  const auto client = caller.context.ports.Connect(to, /*resp3=*/false);
  const auto request = std::make_shared<Request>(caller.context, to, DescribeCommands(commands));
  for (const Words& words : commands) request->Uses(words);
  // The caller's other connection to this node makes way.
  if (const auto other = std::exchange(caller.redis[node], client)) other->Close();
  client->Send(commands, [=, &caller](const Replies& replies) {
    caller.redis[node]->Close();
    RecordPipeline(*request, commands, replies, {});
    const std::string& last = replies.back();
    const std::string moved = absl::StrCat("-MOVED ", SlotOfCommand(commands[0]).value, " ");
    if (!last.starts_with("-MOVED") || hops_left == 0)
      return caller.done(EndingOfReply(last) == Ending::kServed);
    if (!last.starts_with(moved) || !last.ends_with(":6174\r\n"))
      return caller.context.run.record.Fail("impossible answer: " + last);
    caller.context.run.record.Mark("redis.moved");
    FollowRedirection(caller, MachineAt(last.substr(moved.size())).value(), commands,
                      hops_left - 1);
  });
}

void SendToClusterPort(Caller& caller) {
  FollowRedirection(caller, caller.endpoint.node, caller.DrawInSlot().Commands(), 2);
}

// These commands are atomic only within each slot.
void SendAcrossSlots(Caller& caller, RedisClient& client) {
  const Words words = caller.DrawAcrossSlots().Expand(
      caller.random.Chance(1, 4) ? "mset A V A V |A,V"
                                 : "mget|mget|exists|touch|del|unlink A A |A |A");
  const RequestPtr request = caller.Begin(DescribeCommands({words}));
  request->Uses(words);
  client.Send({words}, [=, &caller, resp3 = client.resp3()](const Replies& replies) {
    const bool is_served = request->End(EndingOfReply(replies[0]), replies[0]);
    const Replies values = RespItems(replies[0]);
    std::map<sharding::Slot, std::pair<std::vector<Words>, Replies>> slots;
    for (size_t i = 1; i < words.size(); ++i) {
      auto& [commands, seen] = slots[sharding::SlotOf(words[i])];
      commands.push_back({words[0], words[i]});
      seen.emplace_back();
      if (words[0] == "mget" && is_served) seen.back() = "*1\r\n" + values.at(i - 1);
      if (words[0] != "mset") continue;
      commands.back().push_back(words[++i]);
      seen.back() = replies[0];
    }
    for (const auto& [slot, part] : slots)
      request->Add(RunCommands(part.first, part.second, {resp3}), KeysOfAll(part.first, true));
    if (words[0][0] != 'm') request->AddSum(RespInteger(replies[0]).value_or(-1));
    caller.done(is_served);
  });
}

// Single moves share a commit if their sources are in one slot.
void NoteHowCommandsRun(Chain& chain, const std::vector<Words>& commands) {
  chain.context.runs_on_copies = std::ranges::any_of(commands, RunsLikeScript);
  if (!chain.context.runs_on_copies || commands.size() > 1) return;
  if (commands[0][0].ends_with("lmove") || commands[0][0].ends_with("rpoplpush"))
    chain.batch = sharding::SlotOf(commands[0][1]).value + 1;
}

void SendAtomicAcrossSlots(Caller& caller, RedisClient& client) {
  const Words words = caller.DrawAcrossSlots().CommandOnSeveralKeys();
  const RequestPtr request = caller.Begin(DescribeCommands({words}));
  request->Uses(words);
  if (RunsLikeScript(words)) {
    // The node copies the destination too.
    for (const std::string& key : KeysOfCommand(words)) request->MayRead(key);
  }
  client.Send({words}, [=, &caller, resp3 = client.resp3()](const Replies& replies) {
    const bool is_served = request->End(EndingOfReply(replies[0]), replies[0]);
    NoteHowCommandsRun(
        request->AddAtomic(RunCommands({words}, replies, {resp3}), KeysOfAll({words}, true)),
        {words});
    caller.done(is_served);
  });
}

// No reply has room for so many fields, however small the hash is.
constexpr char kTooManyFields[] = "-9999999";

// MULTI and EXEC, perhaps after WATCH.
class RedisTransaction : public std::enable_shared_from_this<RedisTransaction> {
 public:
  RedisTransaction(Caller& caller, RedisClient& client, std::vector<Words> commands)
      : caller_(caller), client_(client), commands_(std::move(commands)) {}

  // An undeclared key needs a permission only if a command gets as far as using it.
  void WrapInScripts() {
    nested_ = {commands_, !caller_.context.options.Has(Feature::kUsers), caller_.random};
  }

  void Watch(std::vector<std::string> keys) {
    if (keys.empty()) return Begin();
    const RequestPtr request = caller_.Begin("watch " + keys.back());
    request->Uses(Request::kReads, keys.back());
    client_.Send({{"watch", keys.back()}}, [this, self = shared_from_this(), request,
                                            keys](const Replies& replies) mutable {
      has_failed_watch_ |= !request->End(EndingOfReply(replies[0]), replies[0]);
      // A connection without a login refuses WATCH before it has any effect.
      if (has_failed_watch_ && caller_.context.options.Has(Feature::kUsers)) return GiveUp();
      watched_.try_emplace(keys.back(), request->sent().position, request->answered().position);
      keys.pop_back();
      caller_.Pause([self, keys] { self->Watch(keys); });
    });
  }

 private:
  // The positions between which each key was first watched.
  using Watched = std::map<std::string, std::pair<size_t, size_t>>;

  bool ReadsTooMuch() const { return commands_[0].back() == kTooManyFields; }

  void GiveUp() {
    client_.Close();
    caller_.done(false);
  }

  void Begin() {
    std::vector<Words> opening{{"multi"}};
    if (const uint64_t choice = caller_.random.Below(24); choice < 3) {
      const std::vector<Words> discarded[] = {
          {{"unwatch"}}, {{"multi"}, {"discard"}}, {{"multi"}, {"get"}, {"exec"}}};
      opening.insert(opening.begin(), discarded[choice].begin(), discarded[choice].end());
      watched_.clear();
      has_failed_watch_ = false;
    }
    client_.Send(opening, [this, self = shared_from_this()](const Replies& replies) {
      if (replies.front() != kRespOk || replies.back() != kRespOk) return GiveUp();
      Exec();
    });
  }

  void Exec() {
    std::vector<Words> sent = nested_.ToSend();
    // Nothing may run after DISCARD, or beside a command that cannot be queued.
    const uint64_t ending = caller_.random.Below(30);
    if (ending == 1) sent.push_back({"ttl", "1", "2"});
    sent.push_back({ending == 0 ? "discard" : "exec"});
    const RequestPtr request = caller_.Begin("multi; " + DescribeCommands(sent));
    nested_.DeclareUses(*request);
    request->access().may_need = request->access().needs;
    for (const std::string& key : KeysOfAll(commands_, false)) request->MayRead(key);
    for (const auto& [key, positions] : watched_) request->MayRead(key);
    client_.Send(sent, [this, self = shared_from_this(), request, ending](const Replies& replies) {
      const std::string& reply = replies.back();
      const auto is_refused = [](const std::string& one) {
        return EndingOfReply(one) == Ending::kRefused || EndingOfReply(one) == Ending::kDenied;
      };
      const bool is_too_large = ReadsTooMuch() && absl::StrContains(reply, "too much data");
      if (is_too_large) caller_.context.run.record.Mark("redis.reply_too_large");
      const bool is_discarded =
          ending < 2 || is_too_large || absl::StrContains(reply, "SCRIPT KILL") ||
          (reply.starts_with("-EXECABORT") && std::ranges::any_of(replies, is_refused));
      const bool is_nil = reply == (client_.resp3() ? "_\r\n" : "*-1\r\n");
      if (is_nil) request->access().needs.clear();
      const bool is_served =
          request->End(is_discarded || (has_failed_watch_ && !reply.starts_with('*')) ||
                               (has_failed_watch_ && is_nil)
                           ? Ending::kRefused
                           : EndingOfReply(reply),
                       reply);
      if (is_served && !watched_.empty())
        caller_.context.run.record.Mark(is_nil ? "redis.watch_broke" : "redis.watch_held");
      Record(*request, is_served ? std::optional(RespItems(reply)) : std::nullopt, is_nil);
      if (!is_served && !is_too_large) return GiveUp();
      caller_.done(true);
    });
  }

  void Record(Request& request, const std::optional<Replies>& replies, bool is_nil) const {
    const Step step = [commands = nested_.Run(replies, client_.resp3()), watched = watched_,
                       has_failed = has_failed_watch_, is_nil,
                       sampled = ReadsTooMuch() ? commands_[0][1] : ""](StepRun& run) {
      if (!sampled.empty()) {
        const ModelKey* const key = run.Find(sampled);
        run.Expect(key == nullptr || key->fields.type != kv::ValueType::kHash);
      }
      bool may_run = !has_failed;
      bool may_abort = false;
      for (const auto& [name, positions] : watched) {
        const ModelKey* const key = run.Find(name);
        std::set<uint64_t> versions;
        for (size_t at = positions.first; at <= positions.second; ++at) {
          const KeyState then = run.timeline().At(NameIn(run.context().database, name), at);
          versions.insert(then == nullptr ? 0 : then->version);
        }
        may_run = versions.erase(key == nullptr ? 0 : key->version) > 0 && may_run;
        may_abort = may_abort || !versions.empty();
      }
      run.Expect(is_nil ? may_abort : may_run);
      if (!is_nil) commands(run);
    };
    std::set<sharding::Slot> watched_slots;
    for (const auto& [key, positions] : watched_) watched_slots.insert(sharding::SlotOf(key));
    Chain& chain = request.AddAtomic(step, KeysOfAll(commands_, true), watched_slots);
    NoteHowCommandsRun(chain, commands_);
    if (!nested_.has_script()) return;
    if (replies.has_value() && !is_nil) caller_.context.run.record.Mark("redis.script_in_multi");
    std::set<std::string> named = nested_.NamedKeys();
    for (const auto& [key, positions] : watched_) named.insert(key);
    chain.context.runs_on_copies = true;
    chain.batch = BatchOfScript(caller_.endpoint.node, named);
  }

  Caller& caller_;
  RedisClient& client_;
  const std::vector<Words> commands_;
  NestedCommands nested_{commands_};
  Watched watched_;
  bool has_failed_watch_ = false;
};

template <bool HasScripts>
void SendTransaction(Caller& caller, RedisClient& client) {
  CommandDraws draws = caller.DrawAtomic();
  std::vector<Words> commands = draws.Commands(true);
  // Within its slot, a renamed hash hands its fields over instead of copying them.
  if (caller.context.options.Has(Feature::kTransactions) && caller.random.Chance(1, 5))
    commands.push_back(caller.DrawInSlot().Expand("rename H A"));
  if (caller.random.Chance(1, 8)) commands.insert(commands.begin(), {"echo", "1"});
  std::vector<std::string> watched(caller.random.Chance(1, 2) ? 0 : caller.random.Between(1, 3));
  for (std::string& key : watched) key = draws.AnyKey();
  const auto transaction = std::make_shared<RedisTransaction>(caller, client, commands);
  if (HasScripts) transaction->WrapInScripts();
  transaction->Watch(watched);
}

// If the first key is a hash, no shard may commit, even if that of the hash only reads.
void ReadTooMuchAndWrite(Caller& caller, RedisClient& client) {
  CommandDraws draws = caller.DrawAtomic();
  std::vector<Words> commands = {draws.Expand("hrandfield H"), draws.Expand("set,A,V|del,H")};
  commands[0].push_back(kTooManyFields);
  std::make_shared<RedisTransaction>(caller, client, commands)->Watch({});
}

void ExpireCrowd(Caller& caller, RedisClient& client) {
  const uint64_t ttl_ms = caller.random.Between(1, CommandDraws::kTtlMax.count() / 2);
  std::vector<Words> commands;
  for (const std::string& key : caller.context.options.crowd) {
    const uint64_t more_ms = caller.random.Chance(1, 8) ? caller.random.Below(ttl_ms) : 0;
    commands.push_back({"set", key, "1", "px", std::to_string(ttl_ms + more_ms)});
  }
  std::make_shared<RedisTransaction>(caller, client, commands)->Watch({});
}

// A script runs these commands in place of its own if the value of the key ends with an odd byte.
struct Branch {
  std::string key;  // empty: there is no branch
  std::vector<Words> commands;
};
constexpr char kTakeBranch[] = R"(
  local value = redis.pcall('get', ARGV[1])
  local is_odd = type(value) == 'string' and (value:byte(-1) or 0) % 2 == 1
  local ARGV = is_odd and {unpack(ARGV, 3, ARGV[2] + 2)} or {unpack(ARGV, ARGV[2] + 3)})";

Words ArgumentsOfScript(const std::vector<Words>& commands, const Branch& branch) {
  Words arguments;
  if (!branch.key.empty()) {
    arguments = ArgumentsOfScript(branch.commands, {});
    arguments.insert(arguments.begin(), {branch.key, std::to_string(arguments.size())});
  }
  AppendAsArguments(commands, arguments);
  return arguments;
}

// An undeclared key needs a permission only if a command gets as far as reading or changing it.
void NoteUndeclaredKeys(Request& request, const std::vector<Words>& all, const Branch& branch) {
  for (const std::string& key : KeysOfAll(all, false)) request.Uses(Request::kReads, key);
  for (const std::string& key : KeysOfAll(all, true)) request.Uses(Request::kWrites, key);
  request.access().may_need = std::exchange(request.access().needs, {});
  if (!branch.key.empty()) return request.Uses(Request::kReads, branch.key);
  for (const Words& words : all) {
    if (words[0] == "mget" || words.size() == 2) request.Uses(Request::kReads, words[1]);
    if (words[0] == "set" && words.size() == 3) request.Uses(Request::kReadsAndWrites, words[1]);
  }
}

// A script that fails at its end keeps its writes.
void RunScript(Caller& caller, RedisClient& client, const std::vector<Words>& commands,
               const std::function<void(bool)>& done, const Branch& branch = {},
               bool declares_nothing = false) {
  std::vector<Words> all = commands;
  if (!branch.key.empty()) all.push_back({"get", branch.key});
  all.insert(all.end(), branch.commands.begin(), branch.commands.end());
  std::set<std::string> declared = KeysOfAll(all, false);
  if (declares_nothing) declared.clear();
  const bool hides_keys = declares_nothing || !branch.key.empty() || caller.random.Chance(1, 2);
  std::erase_if(declared, [&](const auto&) { return hides_keys && caller.random.Chance(4, 5); });
  const bool is_read_only = KeysOfAll(all, true).empty() && caller.random.Chance(1, 2);
  const bool fails = caller.random.Chance(1, 15);
  Words eval{
      "eval",
      absl::StrCat(branch.key.empty() ? "" : kTakeBranch, kRunCommands, fails ? ".no.field" : ""),
      std::to_string(declared.size())};
  if (caller.random.Chance(1, 3)) eval = {"evalsha", server::lua::Sha1Hex(eval[1]), eval[2]};
  if (is_read_only) eval[0] += "_ro";
  eval.insert(eval.end(), declared.begin(), declared.end());
  for (const std::string& word : ArgumentsOfScript(commands, branch)) eval.push_back(word);
  const RequestPtr request = caller.Begin(eval[0] + " " + eval[2] + " " + DescribeCommands(all));
  if (hides_keys) NoteUndeclaredKeys(*request, all, branch);
  for (const std::string& key : declared)
    request->Uses(is_read_only ? Request::kReads : Request::kReadsAndWrites, key);
  client.Send({eval}, [=, &caller, resp3 = client.resp3()](const Replies& replies) {
    const std::string& reply = replies[0];
    const bool is_killed = reply.find("SCRIPT KILL") != std::string::npos;
    const bool is_served = request->End(is_killed ? Ending::kRefused : EndingOfReply(reply), reply);
    const bool has_replies = is_served && !(fails && reply.starts_with("-ERR"));
    const auto items = has_replies ? std::optional(RespItems(reply)) : std::nullopt;
    const Step step = [own = RunCommands(commands, items, {resp3, true}),
                       other = RunCommands(branch.commands, items, {resp3, true}),
                       name = branch.key](StepRun& run) {
      const ModelKey* const key = name.empty() ? nullptr : run.Find(name);
      const bool has_text = key != nullptr && !key->is_collection() && !key->value.empty();
      has_text && key->value.back() % 2 != 0 ? other(run) : own(run);
    };
    Chain& chain = request->Add(step, KeysOfAll(all, true));
    chain.context.runs_on_copies = true;
    chain.batch = BatchOfScript(caller.endpoint.node, declared);
    done(is_served);
  });
}

template <bool IsScript>
void SendOnCommonKeys(Caller& caller, RedisClient& client) {
  std::vector<Words> commands =
      CommandDraws(caller.context, caller.common_keys, caller.hurries).Commands(true);
  Words& exists = commands.emplace_back(caller.common_keys);
  exists.insert(exists.begin(), "exists");
  if (IsScript) return RunScript(caller, client, commands, caller.done);
  std::make_shared<RedisTransaction>(caller, client, commands)->Watch({});
}

void SendScript(Caller& caller, RedisClient& client) {
  Branch branch;
  if (caller.random.Chance(1, 4))
    branch = {caller.DrawAtomic().keys()[0], caller.DrawAtomic().Commands(true)};
  RunScript(caller, client, caller.DrawAtomic().Commands(true), caller.done, branch);
}

void KeepWriting(const std::shared_ptr<Caller>& rival, const std::vector<std::string>& keys,
                 const std::shared_ptr<int>& writes_left) {
  v1::PipelineOperation operation;
  const auto fill = [&rival](auto& put, const std::string& key) {
    put.set_key(key);
    put.set_value(std::to_string(rival->random.Below(1'000'000)));
  };
  for (const std::string& key : keys) {
    keys.size() == 1 ? fill(*operation.mutable_put(), key)
                     : fill(*operation.mutable_batch()->add_operations()->mutable_put(), key);
  }
  CallNative(*rival, operation, "", [=](bool is_served, const auto&) {
    if (is_served && --*writes_left > 0) KeepWriting(rival, keys, writes_left);
  });
}

// Writes that never pause must neither starve a script nor show it half of a batch.
template <bool OnlyReads>
void SendScriptOnBusyKeys(Caller& caller, RedisClient& client) {
  std::vector<std::string> keys = caller.DrawAcrossSlots().keys();
  if (!OnlyReads) keys = {caller.random.Pick(keys)};
  Words command = OnlyReads ? Words{"mget"} : Words{"append", "0"};
  command.insert(command.begin() + 1, keys.begin(), keys.end());
  const auto writes_left = std::make_shared<int>(200);
  for (int rivals = OnlyReads ? 1 : 3; rivals > 0; --rivals)
    KeepWriting(
        std::make_shared<Caller>(Caller{.context = caller.context, .endpoint = caller.endpoint}),
        keys, writes_left);
  const auto done = [writes_left, &caller](bool is_served) {
    ClusterRun& run = caller.context.run;
    if (std::exchange(*writes_left, 0) > 0 || run.safety_phase) return caller.done(is_served);
    // A request that a fault has swallowed explains a few.
    run.record.Mark("redis.script_outlasted");
    if (run.record.marks().at("redis.script_outlasted") > 5)
      run.record.Fail("liveness: writes starve a script");
    caller.done(false);
  };
  // A script that declares its keys starves less easily, so a retry must not succeed by doing so.
  const bool is_retry = caller.context.run.record.marks().contains("redis.script_outlasted");
  caller.context.run.After(
      caller.random.Exponential(std::chrono::milliseconds(10)),
      [=, &caller, &client] { RunScript(caller, client, {command}, done, {}, is_retry); });
}

void SelectAndPerform(void (*action)(Caller&, RedisClient&), Caller& caller, RedisClient& client) {
  const uint32_t database = caller.endpoint.database;
  if (std::exchange(client.database, database) == database) return action(caller, client);
  client.Send({{"select", std::to_string(database)}},
              [=, &caller, &client](const Replies& replies) {
                if (replies[0] == kRespOk) return action(caller, client);
                client.Close();
                caller.done(false);
              });
}

}  // namespace

std::string DescribeCommands(const std::vector<Words>& commands) {
  std::string text;
  for (const Words& words : commands) text += absl::StrJoin(words, " ").substr(0, 120) + "; ";
  return text;
}

std::function<void(Caller&)> WithRedis(void (*action)(Caller&, RedisClient&)) {
  return [action](Caller& caller) {
    std::shared_ptr<RedisClient>& client = caller.redis[caller.endpoint.node];
    if (client != nullptr && client->is_open()) return SelectAndPerform(action, caller, *client);
    client = caller.context.ports.Connect(caller.endpoint, caller.random.Chance(1, 3));
    const Login& login = caller.endpoint.login;
    std::vector<Words> greeting{{"hello", client->resp3() ? "3" : "2"}};
    const Words auth{"auth", login.user, login.secret};
    if (!login.secret.empty() && caller.random.Chance(1, 2)) {
      greeting.insert(greeting.begin(), auth);
    } else if (!login.secret.empty()) {
      greeting[0].insert(greeting[0].end(), auth.begin(), auth.end());
    }
    client->Send(greeting, [action, &caller, &client](const Replies& replies) {
      if (!replies.front().starts_with('-') && !replies.back().starts_with('-'))
        return SelectAndPerform(action, caller, *client);
      client->Close();
      caller.done(false);
    });
  };
}

void SendRedisPipeline(Caller& caller) { WithRedis(SendPipeline<false>)(caller); }

std::vector<Action> RedisActions() {
  using enum Feature;
  return {
      {"pipeline", kRedis, 35, SendRedisPipeline},
      // Each command has its own rule for the permissions that it needs.
      {"pipeline of a user", kUsers, 30, SendRedisPipeline},
      {"pipeline on a collection", kCollections, 40, WithRedis(SendPipeline<true>)},
      {"pipeline with a job", kCollections, 4, WithRedis(StoreAndEnqueue)},
      {"pipeline on the cluster port", kRedis, 4, SendToClusterPort},
      {"command across slots", kRedis, 6, WithRedis(SendAcrossSlots)},
      {"MULTI", kRedis, 20, WithRedis(SendTransaction<false>)},
      {"MULTI with scripts", kScripts, 8, WithRedis(SendTransaction<true>)},
      {"MULTI with too large a reply", kCollections, 2, WithRedis(ReadTooMuchAndWrite)},
      {"MULTIs on the same keys", kRedis, 1, Concurrently(WithRedis(SendOnCommonKeys<false>))},
      {"scripts on the same keys", kScripts, 1, Concurrently(WithRedis(SendOnCommonKeys<true>))},
      {"mass expiry", kManyKeys, 1, WithRedis(ExpireCrowd)},
      {"atomic command across slots", kScripts, 8, WithRedis(SendAtomicAcrossSlots)},
      {"script", kScripts, 25, WithRedis(SendScript)},
      {"script that writes a busy key", kScripts, 1, WithRedis(SendScriptOnBusyKeys<false>)},
      {"script that reads busy keys", kScripts, 2, WithRedis(SendScriptOnBusyKeys<true>)},
  };
}

}  // namespace flotilla::simulation::store
