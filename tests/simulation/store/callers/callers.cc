#include "tests/simulation/store/callers/callers.h"

#include <algorithm>
#include <cstdint>

#include "absl/strings/str_cat.h"
#include "flotilla/v1/auth.pb.h"
#include "flotilla/v1/kv.pb.h"

namespace flotilla::simulation::store {

namespace {

// These calls only describe the cluster. All take an empty request, and go by the last policy that
// the node knows.
void Inspect(Caller& caller) {
  const std::string method = caller.random.Pick<std::string>(
      {"AuthService/WhoAmI", "AuthService/GetAccess", "CoordinationAdminService/ListLockQueues",
       "CoordinationAdminService/ListWatches", "ClusterService/GetClusterStatus",
       "ClusterService/GetShardMap"});
  caller.context.ports.Call(
      caller.endpoint, method, v1::WhoAmIRequest(),
      [&caller](const grpc::Status& status, const auto&) { caller.done(status.ok()); });
}

std::vector<Action> InAnyDatabase(std::vector<Action> actions) {
  for (Action& action : actions) action.runs_in_any_database = true;
  return actions;
}

void PerformAction(const Action& action, Caller& caller) {
  caller.endpoint.database =
      action.runs_in_any_database ? caller.context.options.DrawDatabase(caller.random) : 0;
  action.perform(caller);
}

}  // namespace

Callers::Callers(CallerContext& context)
    : context_(context), actions_{{"inspection", Feature::kKeys, 2, Inspect}} {
  for (const std::vector<Action>& some :
       {InAnyDatabase(NativeActions()), InAnyDatabase(ScanActions()), InAnyDatabase(RedisActions()),
        InAnyDatabase(RedisNodeActions()), InAnyDatabase(BlockingActions()), ChannelActions(),
        HttpActions(), leases_.Actions()}) {
    for (const Action& action : some) {
      if (context.options.Has(action.feature)) actions_.push_back(action);
    }
  }
  for (const Action& action : actions_)
    mix_.insert(mix_.end(), action.weight * random_.Pick<uint64_t>({1, 4, 4, 12}), &action);
}

void Callers::Start() {
  for (uint64_t left = random_.Between(3, 7); left > 0; --left) {
    Actor& actor = actors_.emplace_back(Actor{Caller{context_}});
    actor.caller.done = [this, &actor](bool is_served) { OnDone(actor, is_served); };
    LogIn(actor.caller, context_.logins[0]);
    Act(actor);
  }
}

void Callers::LogIn(Caller& caller, const Login& login) {
  caller.endpoint.login = login;
  caller.sessions.clear();
  for (const auto& one : caller.helpers) LogIn(*one, login);
  for (const auto& [node, client] : caller.redis) client->Close();
}

void Callers::Act(Actor& actor) {
  Caller& caller = actor.caller;
  if (demands_.has_value()) {
    actor.has_stopped = demands_->empty();
    if (actor.has_stopped) return;
    actor.demand = demands_->front();
    demands_->pop_front();
    if (context_.options.Has(Feature::kUsers)) LogIn(caller, context_.logins[0]);
    caller.hurries = false;
    caller.endpoint.node = actor.demand->node;
    return PerformAction(*actor.demand->action, caller);
  }
  if (context_.run.world.now() < rest_until_) return OnDone(actor, false);
  if (context_.options.Has(Feature::kUsers) && random_.Chance(1, 6))
    LogIn(caller, random_.Chance(1, 3) ? context_.logins[0] : random_.Pick(context_.logins));
  if (random_.Chance(1, caller.hurries ? 10 : 100)) caller.hurries = !caller.hurries;
  caller.endpoint.node = caller.AnyNode();
  PerformAction(*random_.Pick(IsNarrowed() ? narrow_mix_ : mix_), caller);
}

void Callers::UseOnly(Feature feature, Duration until) {
  for (const Action& action : actions_) {
    if (action.feature == feature) narrow_mix_.push_back(&action);
  }
  narrow_until_ = until;
}

void Callers::UseOnly(std::string_view action_name, Duration until) {
  narrow_mix_ = {&*std::ranges::find(actions_, action_name, &Action::name)};
  narrow_until_ = until;
}

// Callers pause until the same moments, so that they meet although most calls are short.
void Callers::OnDone(Actor& actor, bool is_served) {
  const Duration now = context_.run.world.now();
  const bool goes_on = is_served && (actor.demand.has_value() || actor.caller.hurries ||
                                     IsNarrowed() || random_.Chance(1, 3));
  if (actor.demand.has_value() && !is_served) demands_->push_back(*actor.demand);
  const Duration pause = goes_on ? Duration::zero() : think_mean_ - now % think_mean_;
  context_.run.After(pause + random_.Exponential(std::chrono::milliseconds(1)),
                     [this, &actor] { Act(actor); });
}

void Callers::LeaveExpiringKeys() {
  if (!context_.options.Has(Feature::kTtls)) return;
  for (const std::vector<std::string>& keys : context_.options.slots) {
    const auto caller = NewCaller(context_, context_.logins[0]);
    v1::PipelineOperation operation;
    operation.mutable_put()->set_key(random_.Pick(keys));
    operation.mutable_put()->set_ttl_ms(CommandDraws::kTtlMax.count());
    CallNative(*caller, operation, "", [caller](bool, const auto&) {});
  }
}

void Callers::WriteEverySlot() {
  const auto caller = NewCaller(context_, context_.logins[0]);
  CallNative(*caller, PutInEverySlot(context_), "", [caller](bool, const auto&) {});
}

void Callers::DemandProgress(const std::vector<NodeIndex>& nodes) {
  // The earlier leases may have lost their users.
  if (context_.options.Has(Feature::kUsers)) leases_.Forget();
  std::vector<Demand> demands;
  for (const Action& action : actions_) {
    for (const NodeIndex node : nodes) demands.push_back({&action, node});
  }
  random_.Shuffle(demands);
  demands_.emplace(demands.begin(), demands.end());
  for (Actor& actor : actors_) {
    if (actor.has_stopped) Act(actor);
  }
}

std::string Callers::WhatIsOwed() {
  for (const Actor& actor : actors_) {
    if (actor.has_stopped) continue;
    if (!actor.demand.has_value())
      return "liveness: an action from before the healing does not end";
    return absl::StrCat("liveness: node ", actor.demand->node, " serves no ",
                        actor.demand->action->name);
  }
  leases_.Stop();
  return context_.unanswered == 0 ? "" : "liveness: a request stays unanswered";
}

}  // namespace flotilla::simulation::store
