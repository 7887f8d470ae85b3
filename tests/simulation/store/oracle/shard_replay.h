// A ShardReplay applies the committed entries of one shard to a copy of its rows. A replica writes
// only the sum of many commands. The replay also applies every prefix of an entry, so the
// differences between the data rows show what each single command did.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_ORACLE_SHARD_REPLAY_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_ORACLE_SHARD_REPLAY_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "kv/state_machine.h"
#include "tests/support/memory_state.h"

namespace flotilla::simulation::store {

struct RowDifference {
  std::optional<std::string> before;
  std::optional<std::string> after;
};

struct ReplayedStep {
  const kv::Command& command;
  const kv::CommandResult& result;
  // The slots at the beginning of the entry. A child takes its rows from the end of the entry.
  sharding::SlotRange slot_range;
  const kv::AppliedState& before;
  const kv::AppliedState& after;
  std::map<std::string, RowDifference> rows;
  const tests::MemoryState& state;  // after the command
  WallTime log_time;

  template <typename Operation>
  bool Is() const {
    return std::holds_alternative<Operation>(command.operation);
  }
};

class ShardReplay {
 public:
  using OnStep = std::function<void(const ReplayedStep&)>;

  // Copies the state. That of a parent at its split becomes the child's.
  ShardReplay(const storage::StateReader& state, ShardId shard);

  void Apply(const raft::Entry& entry, const OnStep& on_step);

  const kv::AppliedState& applied() const { return machine_->applied(); }
  const tests::MemoryState& state() const { return state_; }

 private:
  // The outcome of a prefix of the entry.
  struct Stage {
    storage::WriteBatch batch;
    kv::AppliedState applied;
    kv::CommandResult result;  // of its last command
  };

  std::unique_ptr<kv::StateMachine> Load() const;
  Stage Run(kv::StateMachine& machine, const raft::Entry& entry) const;
  Stage RunPrefix(raft::Entry entry, const kv::EntryPayload& payload,
                  const std::vector<std::string_view>& commands) const;
  std::map<std::string, RowDifference> Compare(const Stage& before, const Stage& after) const;

  const ShardId shard_;
  tests::MemoryState state_;
  tests::MemoryState stepped_;  // follows the commands within an entry
  std::unique_ptr<kv::StateMachine> machine_;
};

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_ORACLE_SHARD_REPLAY_H_
