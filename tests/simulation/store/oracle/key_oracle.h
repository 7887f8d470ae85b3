// A KeyOracle turns the rows that replayed commands change into the timeline and the history of
// changes. It checks the changes that no call makes: the expiry of keys and leases.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_ORACLE_KEY_ORACLE_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_ORACLE_KEY_ORACLE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kv/history.h"
#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/store/model/change_history.h"
#include "tests/simulation/store/oracle/promised_time.h"
#include "tests/simulation/store/oracle/shard_replay.h"

namespace flotilla::simulation::store {

class KeyOracle {
 public:
  // The references outlive the oracle. It follows the clocks of the slots that have `keys`.
  KeyOracle(ClusterRun& run, const PromisedTime& time, const std::vector<std::string>& keys);

  void OnStep(const ReplayedStep& step);
  // Lets the keys expire whose deadlines have passed, unless locks hide that from all readers.
  void OnClock(const kv::AppliedState& shard, uint64_t clock_ms);

  const Timeline& timeline() const { return timeline_; }
  ChangeHistory& history() { return history_; }
  // Names a key or lease that should have expired by `time`, if all time counts from `since` on.
  std::string Overdue(Duration time, Duration since) const;
  // A change of leader makes keys late by the replication delay of the last entry.
  void AllowReplicationDelay(sharding::SlotRange slots, Duration delay) {
    replication_delays_.emplace_back(slots, delay);
  }
  // A leader has just waited for its log. That delays only the keys that are already due.
  void AllowLogWait(sharding::SlotRange slots, Duration length) {
    log_waits_.push_back({slots, length, run_.world.now()});
  }

  std::function<void(const std::string& lease)> on_lease_expired = [](const std::string&) {};

 private:
  using Events = std::map<std::string, std::vector<KeyEvent>>;
  using Changes = std::map<std::string, KeyState>;
  struct Transaction {
    ChangeHistory::Origin origin;
    std::vector<ShardTime> shards;
    size_t shares = 1;
    std::optional<size_t> commit;
    Events recorded;
  };
  struct LogWait {
    sharding::SlotRange slots;
    Duration length;
    Duration ended;
  };

  // Returns the transaction that the step decides, records or finishes, or null.
  Transaction* FollowTransactions(const ReplayedStep& step);
  Changes ChangesOf(const ReplayedStep& step) const;
  // Returns the version of the key's last event.
  NumberRange AddEvents(const ReplayedStep& step, const std::string& key, const KeyState& state,
                        std::vector<KeyEvent> recorded, const ChangeHistory::Origin& origin);
  void CheckReap(const ReplayedStep& step, const Changes& changes);
  void Change(size_t commit, const std::string& key, const KeyState& state, NumberRange version);

  ClusterRun& run_;
  const PromisedTime& time_;
  std::map<sharding::Slot, std::string> keys_of_slots_;  // any key of each
  Timeline timeline_;
  ChangeHistory history_;
  ChangeHistory unwatched_history_;  // of the second database
  Changes expiring_;                 // the keys and leases that exist and have a deadline
  std::map<kv::TxnId, Transaction> transactions_;
  uint64_t commands_ = 0;
  Duration last_locked_{};
  std::vector<std::pair<sharding::SlotRange, Duration>> replication_delays_;
  std::vector<LogWait> log_waits_;
};

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_ORACLE_KEY_ORACLE_H_
