// KeyCallers work on expiring counters and hashes at random nodes. Each key has one caller and a
// judge, and the first wrong answer fails the run.
#ifndef FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_CALLERS_H_
#define FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_CALLERS_H_

#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/expiry/key_judge.h"
#include "tests/simulation/expiry/key_port.h"
#include "tests/simulation/expiry/promised_time.h"

namespace flotilla::simulation {

class KeyCallers {
 public:
  static constexpr Duration kTtlMax = std::chrono::seconds(6);

  // The arguments outlive this object, which outlives the run's processes.
  KeyCallers(ClusterRun& run, const PromisedTime& time);

  void Start();
  // While callers only read, the leaders alone must move the shards' clocks.
  void AllowWrites(bool allowed) { may_write_ = allowed; }
  // Each caller reads all keys that it has ever used, and ends.
  void Finish() { finishing_ = true; }
  bool HaveFinished() const;
  void OnDeath(NodeIndex node);

  uint64_t commands() const { return commands_; }
  uint64_t acknowledged() const { return acknowledged_; }

 private:
  struct JudgedKey {
    ExpiringKey key;
    KeyJudge judge;
  };
  struct Call {
    NodeIndex node = 0;
    JudgedKey* on = nullptr;
    std::vector<KeyCommand> commands;
    ClockBounds sent;
    bool is_last = false;  // of its key
  };
  struct Caller {
    std::deque<JudgedKey> keys;  // the newest few are in use
    std::optional<Call> call;
    // These go to the newest key, one by one and without a pause.
    std::deque<KeyCommand> burst;
  };

  void AddKey(Caller& caller);
  KeyCommand DrawCommand(const ExpiringKey& key, bool may_write);
  std::deque<KeyCommand> DrawBurst(const ExpiringKey& key);
  Call DrawCall(Caller& caller, NodeIndex node);
  void CallSoon(size_t caller);
  void Send(size_t caller);
  void OnAnswers(size_t caller, const std::vector<KeyAnswer>& answers);
  void Judge(const Call& call, const KeyCommand& command, const KeyAnswer& answer);

  ClusterRun& run_;
  const PromisedTime& time_;
  Random random_;
  const Duration think_mean_;
  const Duration timeout_;
  std::vector<Caller> callers_;
  std::map<NodeIndex, KeyPort> ports_;
  bool may_write_ = true;
  bool finishing_ = false;
  uint64_t keys_ = 0;
  uint64_t commands_ = 0;
  uint64_t acknowledged_ = 0;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_CALLERS_H_
