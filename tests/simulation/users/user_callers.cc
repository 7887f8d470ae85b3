#include "tests/simulation/users/user_callers.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <memory>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "flotilla/v1/auth.pb.h"
#include "flotilla/v1/kv.pb.h"

namespace flotilla::simulation {

namespace {

// Stands for the call's number in a Redis command.
constexpr const char* kAnyValue = "?";

Right ToRead(const std::string& prefix) { return {v1::PERMISSION_READ, prefix}; }
Right ToWrite(const std::string& prefix) { return {v1::PERMISSION_WRITE, prefix}; }

// A prefix ends with a slash, which '0' follows.
std::string EndOfKeysWith(const std::string& prefix) { return prefix.substr(0, 1) + "0"; }

// Sometimes takes one bound off the range, and returns whether it has.
template <typename RangeRequest>
bool MaybeOpen(RangeRequest& range, Random& random) {
  const uint64_t choice = random.Below(8);
  if (choice == 0) range.clear_start_key();
  if (choice == 1) range.clear_end_key();
  return choice < 2;
}

void SetValues(v1::PipelineOperation& operation, const std::string& value) {
  if (operation.has_put()) operation.mutable_put()->set_value(value);
  if (!operation.has_txn()) return;
  for (auto* branch :
       {operation.mutable_txn()->mutable_then(), operation.mutable_txn()->mutable_otherwise()}) {
    for (v1::WriteOperation& write : *branch) write.mutable_put()->set_value(value);
  }
}

}  // namespace

struct UserCallers::Request {
  v1::PipelineOperation operation;
  UserCall call;
  // If it has commands, it is sent instead of the operation.
  kv::redis::Call redis;
};

UserCallers::UserCallers(HealingCluster& cluster, GuardedPorts& ports, AccessJudge& judge,
                         const Administrator& administrator)
    : cluster_(cluster),
      run_(cluster.run()),
      ports_(ports),
      judge_(judge),
      administrator_(administrator),
      random_(run_.world.Stream("user callers")) {}

std::string UserCallers::AnyPrefix() {
  return kKeyPrefixes[random_.Below(std::size(kKeyPrefixes))];
}

std::string UserCallers::AnyTag() { return absl::StrCat("{", random_.Below(4), "}"); }

void UserCallers::CallSomeNode() {
  const auto node = static_cast<NodeIndex>(random_.Below(ports_.size()));
  const Login& login = random_.Pick(administrator_.logins());
  const uint64_t choice = random_.Below(16);
  if (choice == 0) return OpenSession(node, login);
  const auto ignore = [](const v1::PipelineResult&) {};
  if (choice < 4 && !sessions_.empty())
    return Send(node, login, AnyUseOfSession(login.user), ignore);
  if (choice >= 14) return Send(node, login, AnyRedisWrite(), ignore);
  Send(node, login, choice < 10 ? AnyRead() : AnyWrite(), ignore);
}

// A stale read needs no leader, so only the lease stops a node that is cut off.
UserCallers::Request UserCallers::AnyRead() {
  const std::string prefix = AnyPrefix();
  const std::string other = AnyPrefix();
  const auto level =
      random_.Chance(2, 3) ? v1::READ_CONSISTENCY_STALE : v1::READ_CONSISTENCY_LINEARIZABLE;
  Request request{.call = {.needs = {ToRead(prefix)}}};
  const uint64_t choice = random_.Below(4);
  if (choice == 0) {
    v1::BatchGetRequest& batch = *request.operation.mutable_batch_get();
    batch.add_keys(prefix + AnyTag());
    batch.add_keys(other + AnyTag());
    batch.set_consistency(level);
    request.call.needs.push_back(ToRead(other));
  } else if (choice == 1) {
    v1::ScanRequest& scan = *request.operation.mutable_scan();
    scan.set_start_key(std::min(prefix, other));
    scan.set_end_key(EndOfKeysWith(std::max(prefix, other)));
    scan.set_consistency(level);
    // Only a grant of all keys covers those between two prefixes, or an open range.
    if (MaybeOpen(scan, random_) || other != prefix) request.call.needs = {ToRead("")};
  } else {
    request.operation.mutable_get()->set_key(prefix + AnyTag());
    request.operation.mutable_get()->set_consistency(level);
  }
  return request;
}

UserCallers::Request UserCallers::AnyWrite() {
  const std::string prefix = AnyPrefix();
  const std::string tag = AnyTag();
  Request request{.call = {.needs = {ToWrite(prefix)}}};
  const uint64_t choice = random_.Below(6);
  if (choice == 0) {
    request.operation.mutable_delete_()->set_key(prefix + tag);
  } else if (choice == 1) {
    // Adding 0 keeps the number of the call that has written the value.
    request.operation.mutable_increment()->set_key(prefix + tag);
    request.call.needs.push_back(ToRead(prefix));
  } else if (choice == 2) {
    v1::DeleteRangeRequest& range = *request.operation.mutable_delete_range();
    range.set_start_key(prefix);
    range.set_end_key(EndOfKeysWith(prefix));
    const std::string covering = MaybeOpen(range, random_) ? "" : prefix;
    request.call.needs = {ToWrite(covering), ToRead(covering)};
  } else if (choice == 3) {
    const std::string compared = AnyPrefix();
    const std::string other = AnyPrefix();
    v1::TxnRequest& txn = *request.operation.mutable_txn();
    v1::Condition& condition = *txn.add_conditions();
    condition.set_key(compared + tag);
    condition.set_exists(true);
    txn.add_then()->mutable_put()->set_key(prefix + tag);
    txn.add_otherwise()->mutable_put()->set_key(other + tag);
    request.call.needs.insert(request.call.needs.end(), {ToRead(compared), ToWrite(other)});
  } else {
    request.operation.mutable_put()->set_key(prefix + tag);
  }
  return request;
}

UserCallers::Request UserCallers::AnyRedisWrite() {
  const std::string prefix = AnyPrefix();
  const std::string other = AnyPrefix();
  const std::string tag = AnyTag();
  const std::string key = prefix + tag;
  const std::string second = other + tag;
  const Right read = ToRead(prefix);
  const Right write = ToWrite(prefix);
  const std::string option = random_.Pick<std::string>({"GET", "nx", "xx"});
  const auto make = [](std::vector<Right> needs, kv::redis::Call call) {
    return Request{.call = {.needs = std::move(needs)}, .redis = std::move(call)};
  };
  return random_.Pick<Request>({
      make({write}, {.commands = {{"set", key, kAnyValue}}}),
      make({write}, {.commands = {{"del", key}}}),
      make({write, ToWrite(other)}, {.commands = {{"mset", key, kAnyValue, second, kAnyValue}}}),
      make({read, write}, {.commands = {{"set", key, kAnyValue, option}}}),
      make({read, write}, {.commands = {{"getset", key, kAnyValue}}}),
      make({read, write}, {.commands = {{"setnx", key, kAnyValue}}}),
      make({read, write}, {.commands = {{"getdel", key}}}),
      make({read, write, ToRead(other), ToWrite(other)}, {.commands = {{"rename", key, second}}}),
      make({write, ToRead(other)}, {.commands = {{"set", key, kAnyValue}, {"get", second}}}),
      make({write, ToRead(other)}, {.commands = {{"del", key}}, .watched = {{.key = second}}}),
  });
}

UserCallers::Request UserCallers::AnyUseOfSession(const std::string& user) {
  Session& session = sessions_[random_.Below(sessions_.size())];
  Request request{.call = {.uses_foreign_session = session.user != user}};
  v1::RequestHeader* header = nullptr;
  const uint64_t choice = random_.Below(16);
  if (choice == 0) {
    header = request.operation.mutable_close_session()->mutable_header();
  } else if (choice < 8) {
    header = request.operation.mutable_keep_session_alive()->mutable_header();
  } else {
    const std::string prefix = AnyPrefix();
    request.operation.mutable_put()->set_key(prefix + session.tag);
    request.call.needs = {ToWrite(prefix)};
    header = request.operation.mutable_put()->mutable_header();
    header->set_sequence(++session.sequence);
    header->set_acknowledged_below(session.sequence);
    header->set_first_try(true);
  }
  header->set_session_token(session.token);
  header->set_shard_id(cluster_.shards().ShardOf(session.tag).value());
  return request;
}

void UserCallers::OpenSession(NodeIndex node, const Login& login) {
  const std::string tag = AnyTag();
  Request request;
  request.operation.mutable_open_session()->mutable_header()->set_shard_id(
      cluster_.shards().ShardOf(tag).value());
  Send(node, login, std::move(request),
       [this, tag, user = login.user](const v1::PipelineResult& result) {
         if (result.has_error()) return;
         sessions_.push_back({user, result.open_session().session_token(), tag});
       });
}

void UserCallers::Send(NodeIndex node, const Login& login, Request request, Done done) {
  if (run_.host->node(node) == nullptr) return;
  SimMachine& machine = run_.host->machine(node);
  request.call.node = node;
  request.call.user = login.user;
  request.call.token = login.token;
  machine.executor().Post(
      [this, &machine, shown = login, sent = std::move(request), told = std::move(done)]() mutable {
        sent.call.token_has_ended = machine.clock().WallNow() >= shown.end;
        const uint64_t number = judge_.OnCall(std::move(sent.call));
        const auto answer = [this, number, told](const v1::PipelineResult& result) {
          judge_.OnAnswer(number, result);
          told(result);
        };
        GuardedPort& port = *ports_[machine.node()];
        for (kv::redis::Words& words : sent.redis.commands) {
          std::ranges::replace(words, std::string(kAnyValue), std::to_string(number));
        }
        if (!sent.redis.commands.empty()) return port.CallRedis(shown, sent.redis, answer);
        SetValues(sent.operation, std::to_string(number));
        port.Call(shown, std::move(sent.operation), answer);
      });
}

std::vector<UserCallers::Request> UserCallers::AllowedRequests(NodeIndex node, const Login& login) {
  const Rights& rights = judge_.newest();
  // A connection that has seen its token end stays refused when the node's clock jumps back.
  const bool lasts =
      login.end > run_.host->machine(node).clock().WallNow() + std::chrono::hours(24);
  std::vector<Request> requests;
  if (login.token != 0 && (!lasts || !rights.tokens.contains(login.token))) return requests;
  for (const std::string prefix : kKeyPrefixes) {
    Request get{.call = {.needs = {ToRead(prefix)}}};
    get.operation.mutable_get()->set_key(prefix + AnyTag());
    Request put{.call = {.needs = {ToWrite(prefix)}}};
    put.operation.mutable_put()->set_key(prefix + AnyTag());
    for (Request* request : {&get, &put}) {
      if (rights.Grant(login.user, request->call.needs)) requests.push_back(std::move(*request));
    }
  }
  return requests;
}

void UserCallers::AwaitService() {
  // Answers may come after the wait.
  const auto served = std::make_shared<std::set<std::string>>();
  cluster_.Await([this, served] {
    std::string lack;
    for (NodeIndex node = 0; node < ports_.size(); ++node) {
      // A node may take as few as ten requests at a time.
      int room = 8;
      for (const Login& login : administrator_.logins()) {
        for (Request& request : AllowedRequests(node, login)) {
          const auto& [permission, prefix] = request.call.needs.front();
          const std::string name =
              absl::StrCat(login.user, " with token ", login.token, " at node ", node, ", by ",
                           v1::Permission_Name(permission), " of ", prefix);
          if (served->contains(name) || room-- <= 0) continue;
          lack = "liveness: nothing is served to " + name;
          Send(node, login, std::move(request), [served, name](const v1::PipelineResult& result) {
            if (!result.has_error()) served->insert(name);
          });
        }
      }
    }
    return lack;
  });
}

}  // namespace flotilla::simulation
