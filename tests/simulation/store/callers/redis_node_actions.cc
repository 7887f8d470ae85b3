// The Redis commands that a node carries out itself: those on all keys, and those on none.
#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_join.h"
#include "flotilla/v1/auth.pb.h"
#include "flotilla/v1/kv.pb.h"
#include "tests/simulation/store/callers/caller.h"
#include "tests/simulation/store/model/resp_text.h"

namespace flotilla::simulation::store {

namespace {

using Items = std::vector<std::string>;

// Repeats the command with each cursor, which is the word at `at`. `done` gets the items of all
// pages, and the last reply.
void Walk(RedisClient& client, Words words, size_t at, Items items,
          const std::function<void(const Items&, const std::string&)>& done) {
  client.Send({words}, [=, &client](const RedisClient::Replies& replies) mutable {
    const Items halves = RespItems(replies[0]);
    if (halves.size() != 2) return done(items, replies[0]);
    for (const std::string& item : RespItems(halves[1])) items.push_back(item);
    words[at] = RespText(halves[0]);
    if (words[at] == "0") return done(items, replies[0]);
    Walk(client, words, at, items, done);
  });
}

Step SeeExistence(const std::string& name, bool is_listed, const std::string& type = "") {
  return [=](StepRun& run) {
    const ModelKey* const key = run.Find(name);
    run.Expect(is_listed ==
               (key != nullptr && (type.empty() || kv::RedisName(key->fields.type) == type)));
  };
}

void ListKeys(Caller& caller, RedisClient& client) {
  // Each pattern, the prefix of its keys, and the last letters that it rules out.
  const Words pattern = caller.random.Pick<Words>({{"*", "", ""},
                                                   {"a/*", "a/", ""},
                                                   {"*[^x]", "", "x"},
                                                   {"b/\\{?*}", "b/", "q"},
                                                   {"[a-c]/*[x0-9]", "", "}q"}});
  Words words{"keys", pattern[0]};
  std::string type;
  if (caller.random.Chance(2, 3)) {
    words = {"scan",     "0",     "match",
             pattern[0], "count", std::to_string(2 << caller.random.Below(6))};
    type = caller.random.Pick<std::string>(
        {"", "", "", "", "hash", "string", "list", "set", "zset", "stream"});
    if (!type.empty()) words.insert(words.end(), {"type", type});
  }
  const RequestPtr request = caller.Begin(DescribeCommands({words}));
  request->Uses(Request::kReads, pattern[1]);
  const auto done = [=, &caller](const Items& items, const std::string& reply) {
    // The cache of cursors may have dropped this one.
    const Ending ending =
        reply.starts_with("-ERR invalid cursor") ? Ending::kRefused : EndingOfReply(reply);
    if (!request->End(ending, absl::StrJoin(items, "") + reply)) return caller.done(false);
    size_t listed = 0;
    for (const std::string& key : caller.context.options.all_keys) {
      if (!key.starts_with(pattern[1]) || pattern[2].find(key.back()) != std::string::npos)
        continue;
      const bool is_listed = std::ranges::count(items, RespBulk(key)) > 0;
      listed += is_listed ? 1 : 0;
      request->Add(SeeExistence(key, is_listed, type));
    }
    request->Expect(reply.starts_with('*') && listed == items.size());
    caller.done(true);
  };
  if (words[0] == "scan") return Walk(client, words, 1, {}, done);
  client.Send({words}, [done](const RedisClient::Replies& replies) {
    done(RespItems(replies[0]), replies[0]);
  });
}

// Each field or member has been as the walk shows it, at some moment.
void WalkCollection(Caller& caller, RedisClient& client, const Words& words) {
  const bool is_hash = words[0] == "hscan";
  const bool is_set = words[0] == "sscan";
  const char* const member_lookup = is_set ? "sismember" : "zscore";
  const RequestPtr request = caller.Begin(DescribeCommands({words}));
  request->Uses(Request::kReads, words[1]);
  Walk(client, words, 2, {}, [=, &caller](const Items& items, const std::string& reply) {
    if (!request->End(EndingOfReply(reply), reply)) return caller.done(false);
    std::map<std::string, std::string> fields;
    const KeyState before = caller.context.oracle.timeline().At(
        NameIn(caller.endpoint.database, words[1]), request->sent().position);
    if (before != nullptr && before->fields.list != nullptr) {
      for (const auto& [name, value] : *before->fields.list)
        fields[name] = is_set ? ":0\r\n" : "$-1\r\n";
    }
    for (size_t i = 0; i < items.size(); i += is_set ? 1 : 2)
      fields[RespText(items[i])] = is_set ? ":1\r\n" : items.at(i + 1);
    if (items.size() > (is_hash ? 140 : 60))
      caller.context.run.record.Mark(is_hash ? "redis.hash_paged" : "redis.members_paged");
    if (reply.starts_with('-')) fields = {{"f", reply}};
    for (const auto& field : fields) {
      request->Add(
          [lookup = is_hash ? "hget" : member_lookup, key = words[1], field](StepRun& run) {
            RunRedisCommand(run, {lookup, key, field.first}, field.second);
          });
    }
    caller.done(true);
  });
}

void WalkHash(Caller& caller, RedisClient& client) {
  WalkCollection(caller, client, caller.DrawInSlot().Expand("hscan H 0 |count,25|count,70"));
}

void WalkMembers(Caller& caller, RedisClient& client) {
  WalkCollection(caller, client, caller.DrawInSlot().Expand("sscan,U|zscan,Z 0 |count,4|count,25"));
}

// Other callers soon delete a hash of several pages, so a walk seldom meets one by chance.
void FillAndWalkHash(Caller& caller, RedisClient&) {
  const Words fill = caller.DrawInSlot().Expand("hset H MANY");
  v1::PipelineOperation operation;
  operation.mutable_redis_write()->add_commands()->mutable_words()->Add(fill.begin(), fill.end());
  CallNative(caller, operation, "", [&caller, key = fill[1]](bool, const auto&) {
    RedisClient& client = *caller.redis[caller.endpoint.node];
    if (!client.is_open()) return caller.done(false);
    WalkCollection(caller, client, {"hscan", key, "0", "count", "25"});
  });
}

// FLUSHALL leaves the other database alone if the user may write nothing there.
void AddFlushOfDatabase(Request& request, uint32_t database) {
  const StoreOptions& options = request.context().options;
  for (const std::string& key : options.all_keys) {
    Chain& chain = request.Add(CountKey("del", key), {key});
    chain.context.database = database;
    chain.writable = {NameIn(database, key)};
    if (options.Has(Feature::kUsers) && chain.fate == Chain::Fate::kDone)
      chain.fate = Chain::Fate::kOptional;
  }
}

void UseAllKeys(Caller& caller, RedisClient& client) {
  const bool flushes = caller.random.Chance(1, 5);
  const Words words = caller.DrawInSlot().Expand(flushes ? "flushdb|flushall |sync|async"
                                                         : "dbsize|dbsize|randomkey");
  const RequestPtr request = caller.Begin(DescribeCommands({words}));
  request->Uses(flushes ? Request::kWritesAndMayRead : Request::kReads, "");
  const bool flushes_other =
      words[0] == "flushall" && caller.context.options.Has(Feature::kDatabases);
  const uint32_t other = kSecondDatabase - caller.endpoint.database;
  // Only an administrator is sure to have the permissions for each database that is flushed.
  if (words[0] == "flushall")
    request->access().may_need.emplace_back(v1::PERMISSION_ADMINISTER, "");
  client.Send({words}, [=, &caller](const RedisClient::Replies& replies) {
    const std::string& reply = replies[0];
    const bool is_served = request->End(EndingOfReply(reply), reply);
    request->Expect(!reply.starts_with('-'));
    if (!RespText(reply).empty()) request->Add(SeeExistence(RespText(reply), true));
    for (const std::string& key : caller.context.options.all_keys) {
      if (flushes) {
        request->Add(CountKey("del", key), {key});
      } else if (RespText(reply).empty()) {
        request->Add(CountKey("exists", key));
      }
    }
    if (flushes_other) AddFlushOfDatabase(*request, other);
    if (!flushes) request->AddSum(RespInteger(reply).value_or(0));
    caller.done(is_served);
  });
}

// Each command, and the type of its reply in RESP2. None of them changes a key.
constexpr std::pair<std::string_view, char> kKeylessCommands[] = {
    {"ping|readonly|readwrite|asking|reset|quit|select,0|function,flush|script,flush", '+'},
    {"client setname,caller|setinfo,lib-name,caller|no-evict,on|redirect,on", '+'},
    {"config resetstat|set,hash-max-listpack-entries,1", '+'},
    {"cluster,keyslot,A|client,id|command,count|wait,1,0", ':'},
    {"cluster,nodes|cluster,info|cluster,myid|acl,whoami|info|info,keyspace", '$'},
    {"client,getname|client,info|client,list|script,load,--", '$'},
    {"cluster,slots|cluster,shards|time|role|config,get,*|script,exists,0", '*'},
    {"command |info,get|list|getkeys,get,A", '*'},
    {"command|client|cluster|config|function|script|xinfo|memory help", '*'},
    {"script kill", 0},
};

// The connection ends afterwards, because some of the commands change how it behaves.
void SendKeyless(Caller& caller, RedisClient& client) {
  const auto& command = kKeylessCommands[caller.random.Below(std::size(kKeylessCommands))];
  const Words words = caller.DrawInSlot().Expand(command.first);
  client.Send({words}, [=, &caller, &client](const RedisClient::Replies& replies) {
    const std::string& reply = replies[0];
    const bool is_served = EndingOfReply(reply) == Ending::kServed;
    if (is_served && command.second != 0 &&
        (client.resp3() ? reply[0] == '-' : reply[0] != command.second)) {
      caller.context.run.record.Fail("impossible answer: " + DescribeCommands({words}) +
                                     absl::CEscape(reply));
    }
    client.Close();
    caller.done(is_served);
  });
}

}  // namespace

std::vector<Action> RedisNodeActions() {
  return {
      {"KEYS or SCAN", Feature::kRedis, 3, WithRedis(ListKeys)},
      {"HSCAN", Feature::kRedis, 2, WithRedis(WalkHash)},
      {"HSCAN of a large hash", Feature::kManyKeys, 2, WithRedis(FillAndWalkHash)},
      {"SSCAN or ZSCAN", Feature::kCollections, 4, WithRedis(WalkMembers)},
      {"command on all keys", Feature::kRedis, 2, WithRedis(UseAllKeys)},
      {"command without keys", Feature::kRedis, 6, WithRedis(SendKeyless)},
  };
}

}  // namespace flotilla::simulation::store
