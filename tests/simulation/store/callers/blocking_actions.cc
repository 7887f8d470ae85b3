// Redis clients that block on two keys, and a producer that adds elements only while their keys are
// empty. No later write then hides a lost wake-up, and the client stays blocked beside its element.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/simulation/store/callers/caller.h"
#include "tests/simulation/store/model/resp_text.h"

namespace flotilla::simulation::store {

namespace {

// In a settled cluster, whenever the client began to wait. It covers a lost request, and the
// retries of the pop.
constexpr Duration kWakeUpMax = std::chrono::seconds(10);

Step CommandStep(const Words& words, const std::string& reply, bool resp3) {
  const std::string seen = EndingOfReply(reply) == Ending::kServed ? reply : "";
  return [=](StepRun& run) { RunRedisCommand(run, words, seen, {resp3}); };
}

// It lives until the run ends.
class QueueRound {
 public:
  explicit QueueRound(Caller& caller) : caller_(caller) {}

  void Start() {
    const bool may_cross = context_.options.Has(Feature::kScripts) && random_.Chance(1, 2);
    keys_ = (may_cross ? caller_.DrawAcrossSlots() : caller_.DrawInSlot()).keys();
    keys_ = {keys_[1], keys_[2]};
    has_own_keys_ = random_.Chance(3, 4) && !std::exchange(context_.uses_queue_keys, true);
    if (has_own_keys_) keys_ = {QueueKeyBeside(keys_[0]), QueueKeyBeside(keys_[1])};
    producer_.endpoint = caller_.endpoint;
    producer_.endpoint.login = context_.logins[0];
    Produce({"del", keys_[0]}, [this] {
      for (uint64_t left = races_ ? 1 : random_.Between(1, 3); left > 0; --left) {
        Consumer& one = consumers_.emplace_back(
            Consumer{Caller{context_}, random_.Between(1, races_ ? 12 : 3)});
        one.caller.endpoint = caller_.endpoint;
        if (left == 3) one.caller.endpoint.node = caller_.AnyNode();
        Connect(one.caller, [this, &one](RedisClient* client) { AskForId(one, client); });
      }
      SuperviseLater();
    });
  }

 private:
  using Replies = RedisClient::Replies;

  struct Consumer {
    bool Moves() const { return words[0] == "blmove" || words[0] == "brpoplpush"; }

    Caller caller;
    uint64_t commands_left;
    RedisClient* client = nullptr;
    std::string id{};
    // These describe the command that is under way.
    RequestPtr request{};
    Words words{};
    std::vector<std::string> keys{};
    std::vector<Words> for_each_key{};
    Duration excused_until{};  // when its keys were last empty, or the cluster was unsettled
  };

  // `then` gets null if the login fails.
  static void Connect(Caller& caller, std::function<void(RedisClient*)> then) {
    caller.done = [&caller, then = std::move(then)](bool is_open) {
      then(is_open ? caller.redis.at(caller.endpoint.node).get() : nullptr);
    };
    WithRedis([](Caller& connected, RedisClient&) { connected.done(true); })(caller);
  }

  void AskForId(Consumer& one, RedisClient* client) {
    if (client == nullptr) return GiveUp(one);
    one.client = client;
    client->Send({{"client", "id"}}, [this, &one](const Replies& replies) {
      one.id = std::to_string(RespInteger(replies[0]).value_or(0));
      Block(one);
    });
  }

  void GiveUp(Consumer& one) {
    one.commands_left = 0;
    is_served_ = false;
  }

  void DrawCommand(Consumer& one) {
    const bool is_list = type_ == kv::ValueType::kList;
    const bool is_first_end = random_.Chance(1, 2);
    const std::string end =
        is_list ? (is_first_end ? "left" : "right") : (is_first_end ? "min" : "max");
    const std::string timeout = random_.Pick<std::string>({"0", "0", "0", "0.002", "0.1"});
    const uint64_t form = random_.Below(is_list ? 5 : 3);
    const std::string destination = random_.Pick(keys_);
    const auto command = [&](Words keys) -> Words {
      if (type_ == kv::ValueType::kStream)
        return {"xread", "block", timeout == "0" ? "0" : "20", "streams", keys[0], "0"};
      if (form == 3) return {"blmove", keys[0], destination, end, "right", timeout};
      if (form == 4) return {"brpoplpush", keys[0], destination, timeout};
      if (form == 2) {
        keys.insert(keys.begin(),
                    {is_list ? "blmpop" : "bzmpop", timeout, std::to_string(keys.size())});
        keys.insert(keys.end(), {end, "count", "2"});
      } else {
        keys.insert(keys.begin(), is_list ? "b" + end.substr(0, 1) + "pop" : "bzpop" + end);
        keys.push_back(timeout);
      }
      return keys;
    };
    one.keys = keys_;
    if (random_.Chance(1, 4)) std::ranges::reverse(one.keys);
    if (form > 2 || type_ == kv::ValueType::kStream || random_.Chance(1, 2)) one.keys.pop_back();
    one.words = command(one.keys);
    one.for_each_key.clear();
    for (const std::string& key : one.keys) one.for_each_key.push_back(command({key}));
  }

  void Block(Consumer& one) {
    DrawCommand(one);
    one.request = one.caller.Begin(DescribeCommands({one.words}));
    one.request->Uses(one.words);
    one.excused_until = run_.world.now();
    one.client->Send({one.words}, [this, &one](const Replies& replies) {
      if (one.request == nullptr) return;
      if (!Record(one, replies[0])) return GiveUp(one);
      if (--one.commands_left == 0) return;
      is_race_due_ = races_;
      if (!races_) Block(one);
    });
  }

  // A timeout says that each key was empty at some time. Any other answer concerns one key.
  bool Record(Consumer& one, std::string reply) {
    const RequestPtr request = std::exchange(one.request, nullptr);
    const bool is_served = request->End(
        reply.starts_with("-UNBLOCKED") ? Ending::kRefused : EndingOfReply(reply), reply);
    const bool is_nil = reply == "*-1\r\n" || reply == "_\r\n";
    if (is_nil) run_.record.Mark("blocking.timed_out");
    if (reply == "*-1\r\n" && one.Moves()) reply = "$-1\r\n";
    const Replies items = RespItems(reply);
    for (const Words& words : one.for_each_key) {
      const Words keys = KeysOfCommand(words);
      const bool is_about_key =
          one.keys.size() == 1 || (!items.empty() && RespText(items[0]) == keys[0]);
      if (is_served && !is_nil && !is_about_key) continue;
      const Step step = CommandStep(words, reply, one.client->resp3());
      std::set<std::string> writable;
      if (CommandWrites(words)) writable.insert(keys.begin(), keys.end());
      if (sharding::SlotOf(keys[0]) == sharding::SlotOf(keys.back())) {
        request->Add(step, writable);
      } else {
        Chain& chain = request->Add(step, writable);
        chain.context.runs_on_copies = true;
        // Moves share a commit if their sources are in one slot.
        chain.batch = sharding::SlotOf(keys[0]).value + 1;
      }
    }
    return is_served;
  }

  // All elements of the round's own lists are equal, so the one that may be pushed back is known.
  void HangUp(Consumer& one) {
    const RequestPtr request = one.request;
    Record(one, "-UNKNOWN the client has hung up\r\n");
    for (const std::string& key : one.keys)
      request->Add(CommandStep({"lpush", key, "1"}, "", false), {key});
    run_.record.Mark("blocking.hung_up");
    one.commands_left = 0;
    one.client->Close();
  }

  void Produce(const Words& words, const std::function<void()>& then) {
    producer_.endpoint.node =
        words[0] == "client" || races_ ? caller_.endpoint.node : caller_.AnyNode();
    Connect(producer_, [this, words, then](RedisClient* client) {
      if (client == nullptr) return then();
      if (words[0] == "client") return client->Send({words}, [then](const Replies&) { then(); });
      const RequestPtr request = producer_.Begin(DescribeCommands({words}));
      request->Uses(words);
      client->Send({words}, [=](const Replies& replies) {
        if (!request->End(EndingOfReply(replies[0]), replies[0])) client->Close();
        request->Add(CommandStep(words, replies[0], client->resp3()), {words[1]});
        then();
      });
    });
  }

  KeyState StateOf(const std::string& key) const {
    return context_.oracle.timeline().Newest(NameIn(caller_.endpoint.database, key));
  }

  Words CommandToFill(const std::string& key) {
    if (StateOf(key) != nullptr) return {"del", key};
    if (type_ == kv::ValueType::kStream) return {"xadd", key, "1-1", "f", "1"};
    Words words{type_ == kv::ValueType::kList ? "rpush" : "zadd", key};
    for (uint64_t left = races_ ? 1 : random_.Between(1, 3); left > 0; --left) {
      words.emplace_back("1");
      if (words[0] == "zadd") words.push_back(std::to_string(left));
    }
    return words;
  }

  // The consumer begins during the write, so its node may hear of the element before the read that
  // has missed it returns.
  void Race() {
    run_.After(random_.Exponential(fastest_write_ / 2), [this] { Block(consumers_.front()); });
    Produce(CommandToFill(keys_[0]), [this, began = run_.world.now()] {
      fastest_write_ = std::min(fastest_write_, run_.world.now() - began);
      SuperviseLater();
    });
  }

  void SuperviseLater() {
    caller_.Pause([this] { Supervise(); });
  }

  void Supervise() {
    if (std::exchange(is_race_due_, false)) return Race();
    const auto has_elements = [this](const std::string& key) {
      const KeyState state = StateOf(key);
      return state != nullptr && state->fields.type == type_ && !state->fields.list->empty();
    };
    const auto go_on = [this] { SuperviseLater(); };
    const Duration now = run_.world.now();
    Consumer* unserved = nullptr;
    for (Consumer& one : consumers_) {
      if (one.request == nullptr) continue;
      const bool is_due = std::ranges::any_of(one.keys, has_elements);
      if (!is_due || !context_.is_settled) one.excused_until = now;
      if (now - one.excused_until > kWakeUpMax)
        return run_.record.Fail("liveness: lost wake-up of " + DescribeCommands({one.words}));
      const bool may_hang_up =
          has_own_keys_ && (one.words[0] == "blpop" || one.words[0] == "brpop");
      if (may_hang_up && random_.Chance(1, 8)) HangUp(one);
      if (!is_due) unserved = &one;
    }
    if (unserved != nullptr && run_.safety_phase && random_.Chance(1, 10))
      return Produce({"client", "unblock", consumers_.back().id, "error"}, go_on);
    if (unserved != nullptr) return Produce(CommandToFill(random_.Pick(unserved->keys)), go_on);
    if (std::ranges::any_of(consumers_, &Consumer::commands_left)) return SuperviseLater();
    End();
  }

  void End() {
    for (const Consumer& one : consumers_) {
      if (one.client != nullptr) one.client->Close();
    }
    for (const auto& [node, client] : producer_.redis) client->Close();
    if (has_own_keys_) context_.uses_queue_keys = false;
    caller_.done(is_served_);
  }

  Caller& caller_;
  CallerContext& context_ = caller_.context;
  ClusterRun& run_ = context_.run;
  Random& random_ = context_.random;
  const kv::ValueType type_ =
      random_.Pick<kv::ValueType>({kv::ValueType::kList, kv::ValueType::kList,
                                   kv::ValueType::kSortedSet, kv::ValueType::kStream});
  const bool races_ = random_.Chance(1, 2);
  bool is_race_due_ = false;
  Duration fastest_write_ = std::chrono::milliseconds(50);
  std::vector<std::string> keys_;
  bool has_own_keys_ = false;
  Caller producer_{context_};
  std::deque<Consumer> consumers_;
  bool is_served_ = true;
};

}  // namespace

std::vector<Action> BlockingActions() {
  const auto perform = [rounds = std::make_shared<std::deque<QueueRound>>()](Caller& caller) {
    rounds->emplace_back(caller).Start();
  };
  return {{"blocked clients", Feature::kCollections, 4, perform}};
}

}  // namespace flotilla::simulation::store
