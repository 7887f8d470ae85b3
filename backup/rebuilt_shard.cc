#include "backup/rebuilt_shard.h"

#include <optional>
#include <vector>

#include "backup/collection_reader.h"
#include "backup/files.h"
#include "backup/hint.h"
#include "base/bytes.h"
#include "base/check.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/command.h"
#include "kv/read.h"
#include "storage/durable_dir.h"
#include "storage/snapshot/kept_replica.h"

namespace flotilla::backup {

namespace {

// The fields of a hash keep their order within a page.
FLOTILLA_LIMIT(size_t, kFirstRestoredPage, 10'000, 1);

}  // namespace

absl::StatusOr<std::unique_ptr<RebuiltShard>> RebuiltShard::Make(const Workshop& workshop,
                                                                 const Recipe& recipe) {
  // The destructor removes the directory, so it must hold nothing of anybody else.
  FLOTILLA_RETURN_IF_ERROR(storage::CreateEmptyDir(workshop.disk, workshop.dir));
  std::unique_ptr<RebuiltShard> shard(new RebuiltShard(workshop, recipe.mark.shard));
  FLOTILLA_RETURN_IF_ERROR(shard->Open(recipe.checkpoint));
  for (const Recipe::Leg& leg : recipe.legs) {
    const ShardId of = leg.shard;
    FLOTILLA_ASSIGN_OR_RETURN(shard->machine_, kv::StateMachine::Load(*shard->engine_, of));
    FLOTILLA_RETURN_IF_ERROR(Annotate(shard->Replay(leg), "shard " + ToString(of)));
  }
  if (shard->applied().restore.running) {
    return WithHint(
        absl::FailedPreconditionError("the cluster was in the middle of a restore at that time"),
        "choose a later time with --at");
  }
  return shard;
}

absl::StatusOr<std::unique_ptr<RebuiltShard>> RebuiltShard::FromKept(const Workshop& workshop,
                                                                     const std::string& dir) {
  FLOTILLA_ASSIGN_OR_RETURN(const storage::KeptDescription kept,
                            storage::ReadKeptDescription(workshop.disk, dir));
  FLOTILLA_RETURN_IF_ERROR(storage::CreateEmptyDir(workshop.disk, workshop.dir));
  std::unique_ptr<RebuiltShard> shard(new RebuiltShard(workshop, kept.shard));
  FLOTILLA_RETURN_IF_ERROR(shard->OpenKept(dir, kept.engine_note));
  // The last entries may have been acknowledged without this replica's knowledge.
  for (LogIndex first = kept.first_index; first <= kept.last_index;) {
    FLOTILLA_ASSIGN_OR_RETURN(std::vector<raft::Entry> entries,
                              storage::ReadKeptEntries(workshop.disk, dir, first));
    first = entries.back().index.next();
    const LogIndex applied = shard->applied().index;
    std::erase_if(entries, [applied](const raft::Entry& one) { return one.index <= applied; });
    FLOTILLA_RETURN_IF_ERROR(shard->Apply(entries));
  }
  Commits commits;
  FLOTILLA_RETURN_IF_ERROR(shard->FinishTransactions(commits));
  return shard;
}

RebuiltShard::~RebuiltShard() {
  engine_.reset();
  // Both hold only what was made from the backup's files, which stay. What cannot be removed here
  // goes with the scratch directory.
  (void)workshop_.disk.RemoveTree(workshop_.dir);
  (void)workshop_.disk.RemoveTree(checkpoint_dir());
}

absl::Status RebuiltShard::Open(const Base& checkpoint) {
  for (const storage::SnapshotFile& table : checkpoint.manifest.files) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::string bytes, ReadTable(workshop_.store, table));
    FLOTILLA_RETURN_IF_ERROR(AddFile(table.name, bytes));
  }
  FLOTILLA_ASSIGN_OR_RETURN(engine_,
                            workshop_.engines.Open(workshop_.dir, checkpoint.manifest.engine_note,
                                                   /*create=*/false));
  return absl::OkStatus();
}

// Opening an engine changes its files, and these may be the last copy.
absl::Status RebuiltShard::OpenKept(const std::string& dir, const std::string& engine_note) {
  const std::string state = storage::KeptStatePath(dir);
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<std::string> names, workshop_.disk.List(state));
  for (const std::string& name : names) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::string bytes,
                              ReadWholeFile(workshop_.disk, JoinPath(state, name)));
    FLOTILLA_RETURN_IF_ERROR(AddFile(name, bytes));
  }
  FLOTILLA_ASSIGN_OR_RETURN(engine_,
                            workshop_.engines.Open(workshop_.dir, engine_note, /*create=*/false));
  FLOTILLA_ASSIGN_OR_RETURN(machine_, kv::StateMachine::Load(*engine_, shard_));
  return absl::OkStatus();
}

absl::Status RebuiltShard::AddFile(const std::string& name, std::string_view bytes) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::unique_ptr<File> file,
                            workshop_.disk.Open(JoinPath(workshop_.dir, name), OpenMode::kCreate));
  FLOTILLA_RETURN_IF_ERROR(file->Write(0, bytes));
  return file->Close();
}

absl::Status RebuiltShard::Replay(const Recipe::Leg& leg) {
  LogReader log(workshop_.store);
  for (const LogPiece& piece : leg.pieces) {
    FLOTILLA_ASSIGN_OR_RETURN(std::vector<raft::Entry> entries, log.Read(piece));
    std::erase_if(entries, [&](const raft::Entry& one) {
      return one.index <= applied().index || one.index > leg.end;
    });
    FLOTILLA_RETURN_IF_ERROR(Apply(entries));
  }
  if (applied().index != leg.end) return absl::DataLossError("the log ends early");
  return absl::OkStatus();
}

absl::Status RebuiltShard::Apply(std::span<const raft::Entry> entries) {
  while (!entries.empty()) {
    if (entries.front().index != applied().index.next()) {
      return absl::DataLossError("the log has a gap");
    }
    storage::WriteBatch batch;
    std::vector<kv::EntryResult> results;
    FLOTILLA_RETURN_IF_ERROR(machine_->Apply(*engine_, entries, &batch, &results));
    FLOTILLA_RETURN_IF_ERROR(engine_->Write(batch, applied().index));
    FLOTILLA_CHECK(!results.empty());
    FLOTILLA_CHECK_LE(results.size(), entries.size());
    entries = entries.subspan(results.size());
  }
  return absl::OkStatus();
}

absl::Status RebuiltShard::FinishTransactions(Commits& commits) {
  const kv::TxnState txns = applied().txns;
  for (const auto& record : txns.records) {
    if (record->is_committed()) commits.emplace(record->id, record);
  }
  for (const auto& part : txns.parts) {
    const auto commit = commits.find(part->id);
    if (commit == commits.end()) continue;
    const kv::TxnRecord& record = *commit->second;
    const std::string finish = kv::EncodeCommand(
        {.operation = kv::FinishTxn{.id = part->id,
                                    .slot = applied().descriptor.slot_range.first,
                                    .prepare = record.PrepareOf(part->prepared.slots.first),
                                    .decision = record.decision}});
    // No time passes in this entry, and having a majority's time makes it one of cluster version 3.
    const raft::Entry entry{applied().index.next(), applied().term, raft::EntryKind::kCommand,
                            MakeBytes(kv::EncodeEntryPayload(applied().log_time, {finish},
                                                             {.majority = kv::MajorityTime()}))};
    FLOTILLA_RETURN_IF_ERROR(Apply({&entry, 1}));
    FLOTILLA_CHECK(applied().txns.FindPart(part->id) == nullptr);
  }
  return absl::OkStatus();
}

absl::Status RebuiltShard::Flush(const Waiter& wait) {
  // Flush also reports a failure of the background job, which ends the wait.
  while (engine_->Durable().index < applied().index) {
    FLOTILLA_RETURN_IF_ERROR(engine_->Flush());
    wait(std::chrono::milliseconds(1));
  }
  return absl::OkStatus();
}

absl::StatusOr<Base> RebuiltShard::MakeCheckpoint(uint64_t bytes_max, const Waiter& wait) {
  FLOTILLA_RETURN_IF_ERROR(Flush(wait));
  // A compaction renames the tables, and so a mirror of the backup has to copy them all again.
  std::optional<std::string> from;
  if (engine_->Stats().bytes > bytes_max) from.emplace();
  while (from.has_value()) {
    std::optional<std::string> next = engine_->ReclaimSpace(*from);
    if (next == from) return absl::ResourceExhaustedError("the scratch directory is full");
    from = std::move(next);
  }
  FLOTILLA_ASSIGN_OR_RETURN(std::string note, engine_->Checkpoint(checkpoint_dir()));
  storage::SnapshotDescriber describer(workshop_.disk, checkpoint_dir(), shard_, applied().Meta(),
                                       std::move(note));
  for (bool has_more = true; has_more;) {
    FLOTILLA_ASSIGN_OR_RETURN(has_more, describer.DescribeNext());
  }
  return Base{.shard = shard_,
              .index = applied().index,
              .log_time = applied().log_time,
              .manifest = describer.manifest()};
}

absl::StatusOr<std::string> RebuiltShard::ReadFromCheckpoint(
    const storage::SnapshotFile& table) const {
  return ReadWholeFile(workshop_.disk, JoinPath(checkpoint_dir(), table.name));
}

absl::Status RebuiltShard::ForEachRow(std::string_view prefix, RowVisitor visit) const {
  const std::unique_ptr<storage::RowIterator> row = engine_->NewIterator();
  for (row->Seek(prefix); row->Valid() && row->key().starts_with(prefix); row->Next()) {
    FLOTILLA_RETURN_IF_ERROR(visit(row->key(), row->value()));
  }
  return row->status();
}

absl::Status RebuiltShard::ForEachKey(std::string_view prefix, KeyVisitor visit) const {
  for (uint32_t database = 0; database < kv::kDatabaseCount; ++database)
    FLOTILLA_RETURN_IF_ERROR(ForEachKeyIn(database, prefix, visit));
  return absl::OkStatus();
}

absl::Status RebuiltShard::ForEachKeyIn(uint32_t database, std::string_view prefix,
                                        KeyVisitor visit) const {
  const auto visit_row = [&](std::string_view row_key, std::string_view bytes) -> absl::Status {
    const std::string_view key = kv::UserKey(row_key);
    // A split leaves the other half's rows until they are swept.
    if (!applied().descriptor.slot_range.Contains(sharding::SlotOf(key))) return absl::OkStatus();
    FLOTILLA_ASSIGN_OR_RETURN(const kv::DataRow row, kv::DecodeDataRow(bytes));
    // Leases are not restored, so nothing would ever delete such a key.
    if (row.lease != 0) return absl::OkStatus();
    return row.expiry.HasPassed(applied().expiry.clock_ms)
               ? absl::OkStatus()
               : visit(kv::KeyspaceOfRow(row_key), key, row);
  };
  return ForEachRow(kv::DataRowKey(database, prefix), visit_row);
}

absl::Status RebuiltShard::ForEachElement(uint32_t database, std::string_view key,
                                          kv::ValueType type, const ElementVisitor& visit) const {
  const auto run = [&](const auto& commands) -> absl::StatusOr<std::vector<Reply>> {
    const kv::ReadRequest read{
        .keyspace = database,
        .operation = kv::redis::ReadCall{{.commands = commands, .is_transaction = true}},
        .ignores_locks = true};
    // The limit on keys may have been lowered since this one was written.
    kv::AppliedState state = applied();
    state.limits = kv::Limits();
    FLOTILLA_ASSIGN_OR_RETURN(kv::ReadResult result, kv::ExecuteRead(rows(), state, read));
    std::vector<Reply> replies;
    for (std::optional<kv::Row>& row : result.rows) {
      FLOTILLA_ASSIGN_OR_RETURN(replies.emplace_back(), ParseReply(std::move(row->value)));
    }
    return replies;
  };
  return CollectionReader(std::string(key), type, kFirstRestoredPage).ReadRest(run, visit);
}

}  // namespace flotilla::backup
