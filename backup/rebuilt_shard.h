// A shard as it was at some time, rebuilt in a scratch directory by the state machine that nodes
// run.
#ifndef FLOTILLA_BACKUP_REBUILT_SHARD_H_
#define FLOTILLA_BACKUP_REBUILT_SHARD_H_

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "backup/catalog.h"
#include "backup/element.h"
#include "kv/rows/rows.h"
#include "kv/state_machine.h"
#include "storage/engine.h"

namespace flotilla::backup {

// All references outlive the shards that are rebuilt there, one at a time.
struct Workshop {
  Store& store;
  Disk& disk;
  storage::EngineSource& engines;
  std::string dir;
};

// The records of transactions that are committed, but perhaps not finished in all shards.
using Commits = std::map<kv::TxnId, std::shared_ptr<const kv::TxnRecord>>;

class RebuiltShard {
 public:
  static absl::StatusOr<std::unique_ptr<RebuiltShard>> Make(const Workshop& workshop,
                                                            const Recipe& recipe);
  // Copies the replica that a node has kept in `dir`, and applies all entries of its log.
  // kNotFound: there is none.
  static absl::StatusOr<std::unique_ptr<RebuiltShard>> FromKept(const Workshop& workshop,
                                                                const std::string& dir);
  // Removes the directory.
  ~RebuiltShard();

  // False when the recipe ends before the shard's split. The state is then an ancestor's,
  // which has a recipe of its own.
  bool is_born() const { return applied().descriptor.shard == shard_; }
  const kv::AppliedState& applied() const { return machine_->applied(); }
  const storage::StateReader& rows() const { return *engine_; }

  // Adds the shard's own to `commits`, which must have those of all lower slots, and applies the
  // intents that they list. All other intents stay invisible.
  absl::Status FinishTransactions(Commits& commits);

  using RowVisitor = absl::FunctionRef<absl::Status(std::string_view key, std::string_view value)>;
  // Visits the engine's rows whose keys begin with `prefix`, until the first error.
  absl::Status ForEachRow(std::string_view prefix, RowVisitor visit) const;
  using KeyVisitor = absl::FunctionRef<absl::Status(uint32_t database, std::string_view key,
                                                    const kv::DataRow& row)>;
  // Visits the keys of all databases with that prefix that the shard owned, and that were
  // neither expired nor leased.
  absl::Status ForEachKey(std::string_view prefix, KeyVisitor visit) const;
  absl::Status ForEachKeyIn(uint32_t database, std::string_view prefix, KeyVisitor visit) const;
  // Visits the elements of a collection.
  absl::Status ForEachElement(uint32_t database, std::string_view key, kv::ValueType type,
                              const ElementVisitor& visit) const;

  // Makes a checkpoint of this state, once. Tables that take more than `bytes_max` are compacted.
  absl::StatusOr<Base> MakeCheckpoint(uint64_t bytes_max, const Waiter& wait);
  absl::StatusOr<std::string> ReadFromCheckpoint(const storage::SnapshotFile& table) const;

 private:
  RebuiltShard(Workshop workshop, ShardId shard) : workshop_(std::move(workshop)), shard_(shard) {}

  absl::Status Open(const Base& checkpoint);
  absl::Status OpenKept(const std::string& dir, const std::string& engine_note);
  absl::Status AddFile(const std::string& name, std::string_view bytes);
  absl::Status Replay(const Recipe::Leg& leg);
  absl::Status Apply(std::span<const raft::Entry> entries);
  absl::Status Flush(const Waiter& wait);
  std::string checkpoint_dir() const { return workshop_.dir + "-checkpoint"; }

  const Workshop workshop_;
  const ShardId shard_;
  std::unique_ptr<storage::Engine> engine_;
  std::unique_ptr<kv::StateMachine> machine_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_REBUILT_SHARD_H_
