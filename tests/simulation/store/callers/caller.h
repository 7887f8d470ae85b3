// A Caller is one client of the store, which performs one action after the other. An action is a
// call or a few, of any port, on the keys that all callers share.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_CALLER_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_CALLER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/simulation/store/callers/command_draws.h"
#include "tests/simulation/store/callers/request.h"

namespace flotilla::v1 {
class KeyValue;
class RequestHeader;
}  // namespace flotilla::v1

namespace flotilla::simulation::store {

struct Caller {
  struct Session {
    std::string token;  // empty: it must be opened
    uint64_t sequence = 0;
  };

  RequestPtr Begin(std::string text) const {
    return std::make_shared<Request>(context, endpoint, std::move(text));
  }
  // Draws the arguments of a call on the keys of one slot, or of any.
  CommandDraws DrawInSlot() const {
    return {context, random.Pick(context.options.slots), hurries, endpoint.database};
  }
  CommandDraws DrawAcrossSlots() const;
  // Crosses slots at times, if the run has transactions.
  CommandDraws DrawAtomic() const;
  // Returns the keys in the range that callers may ever write.
  std::vector<std::string> KeysIn(const KeyRange& range) const;
  void FillHeader(v1::RequestHeader& header) const;
  // Prefers nodes that are up.
  NodeIndex AnyNode() const;
  // Runs `then` after a pause in which other callers' writes, or a fault, may come between.
  void Pause(std::function<void()> then) const;

  CallerContext& context;
  Random& random = context.random;
  Endpoint endpoint{};
  // Keys live for a few milliseconds, so calls meet them expired and still stored.
  bool hurries = false;
  std::map<sharding::Slot, Session> sessions{};
  std::map<NodeIndex, std::shared_ptr<RedisClient>> redis{};
  // Every action ends by calling this once, and says whether it was served.
  std::function<void(bool)> done{};
  // For Concurrently: the callers that act for this one, and in each of those the keys that they
  // all use.
  std::vector<std::shared_ptr<Caller>> helpers{};
  std::vector<std::string> common_keys{};
};

struct Action {
  const char* name;
  Feature feature;
  uint64_t weight;
  std::function<void(Caller&)> perform;
  bool runs_in_any_database = false;
};

std::vector<Action> NativeActions();
std::vector<Action> ScanActions();
std::vector<Action> RedisActions();
std::vector<Action> RedisNodeActions();
std::vector<Action> BlockingActions();
std::vector<Action> ChannelActions();
std::vector<Action> HttpActions();

// --- Parts that several kinds of actions use. ---

// Returns a caller for a single call, through any node.
std::shared_ptr<Caller> NewCaller(CallerContext& context, const Login& login);
// Has several callers perform the action at once, so that their transactions share commits.
std::function<void(Caller&)> Concurrently(std::function<void(Caller&)> action);

// The absent keys have rows without a key.
using SeenRows = std::map<std::string, std::shared_ptr<const v1::KeyValue>>;
Step SeeRows(SeenRows rows, bool has_values = true);
// Runs "exists" or "del" on the key, whose result is a part of a sum.
Step CountKey(const std::string& name, const std::string& key);
void AddForEachSlot(Request& request, const SeenRows& rows, bool has_values = true);
void AddStaleRows(Request& request, const SeenRows& rows, uint64_t lag_ms);

// Sends an atomic operation and records it. A write may use a session, and is then retried.
// `lease` is the name of the lease that it uses.
void CallNative(Caller& caller, const v1::PipelineOperation& operation, const std::string& lease,
                std::function<void(bool is_served, const v1::PipelineResult&)> done);
// Returns a transaction without conditions. It leaves the first key of each slot alone.
v1::PipelineOperation PutInEverySlot(CallerContext& context);
// Tells the request which permissions the operation needs.
void DeclareKeys(Request& request, const v1::PipelineOperation& operation);
std::string NameOfLeaseId(const Caller& caller, const std::string& id);

// The action gets the caller's connection to its node. It is not served if the login fails.
std::function<void(Caller&)> WithRedis(void (*action)(Caller&, RedisClient&));
void SendRedisPipeline(Caller& caller);
std::string DescribeCommands(const std::vector<Words>& commands);

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_CALLER_H_
