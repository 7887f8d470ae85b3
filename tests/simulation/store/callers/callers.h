// Callers perform random actions while there are faults. Every kind of action must then be
// served through every node that is healed.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_CALLERS_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_CALLERS_H_

#include <chrono>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tests/simulation/store/callers/caller.h"
#include "tests/simulation/store/callers/lease_actions.h"

namespace flotilla::simulation::store {

class Callers {
 public:
  // The context outlives the callers.
  explicit Callers(CallerContext& context);

  void Start();
  // No random action begins before this time.
  void RestUntil(Duration time) { rest_until_ = time; }
  // Until then, the callers perform only actions of this feature, and pause only after a failure.
  void UseOnly(Feature feature, Duration until);
  void UseOnly(std::string_view action_name, Duration until);
  // The callers stop once these nodes have served them everything.
  void DemandProgress(const std::vector<NodeIndex>& nodes);
  // Names an action that is still to be served, or says that a request is unanswered.
  std::string WhatIsOwed();
  // Gives a key in each slot the longest TTL. Most others are overwritten before they expire.
  void LeaveExpiringKeys();
  // Begins one transaction that writes a key in every slot.
  void WriteEverySlot();
  LeaseActions& leases() { return leases_; }

 private:
  struct Demand {
    const Action* action = nullptr;
    NodeIndex node = 0;
  };
  struct Actor {
    Caller caller;
    std::optional<Demand> demand{};
    bool has_stopped = false;
  };

  void Act(Actor& actor);
  void OnDone(Actor& actor, bool is_served);
  bool IsNarrowed() const { return context_.run.world.now() < narrow_until_; }
  static void LogIn(Caller& caller, const Login& login);

  CallerContext& context_;
  Random& random_ = context_.random;
  LeaseActions leases_{context_};
  std::vector<Action> actions_;
  std::vector<const Action*> mix_;  // has each action as often as its weight in this run
  std::deque<Actor> actors_;
  std::optional<std::deque<Demand>> demands_;
  const Duration think_mean_ = std::chrono::milliseconds(random_.Between(10, 70));
  Duration rest_until_{};
  std::vector<const Action*> narrow_mix_;  // of UseOnly
  Duration narrow_until_{};
};

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_CALLERS_H_
