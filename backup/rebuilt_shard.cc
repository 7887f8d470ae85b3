#include "backup/rebuilt_shard.h"

#include <algorithm>
#include <vector>

#include "backup/files.h"
#include "base/check.h"
#include "base/status_macros.h"
#include "kv/command.h"

namespace flotilla::backup {

namespace {

// A malformed entry counts as early, so that applying it reports the damage.
bool IsStampedAfter(const raft::Entry& entry, WallTime time) {
  if (entry.kind != raft::EntryKind::kCommand) return false;
  const absl::StatusOr<kv::EntryPayload> payload = kv::DecodeEntryPayload(View(entry.payload));
  return payload.ok() && payload->log_time > time;
}

}  // namespace

absl::StatusOr<std::unique_ptr<RebuiltShard>> RebuiltShard::Make(const Workshop& workshop,
                                                                 const Recipe& recipe) {
  std::unique_ptr<RebuiltShard> shard(new RebuiltShard(workshop, recipe.mark.shard));
  FLOTILLA_RETURN_IF_ERROR(shard->Open(recipe.checkpoint));
  for (const Recipe::Leg& leg : recipe.legs) {
    const ShardId of = leg.shard;
    FLOTILLA_ASSIGN_OR_RETURN(shard->machine_, kv::StateMachine::Load(*shard->engine_, of));
    FLOTILLA_RETURN_IF_ERROR(Annotate(shard->Replay(leg, recipe.time), "shard " + ToString(of)));
    if (shard->applied().index < leg.end) break;
  }
  if (shard->applied().restore.running) {
    return absl::FailedPreconditionError("the cluster was in the middle of a restore at that time");
  }
  return shard;
}

RebuiltShard::~RebuiltShard() {
  engine_.reset();
  // The scratch folder goes as a whole in the end.
  (void)workshop_.disk.RemoveTree(workshop_.folder);
}

absl::Status RebuiltShard::Open(const Base& checkpoint) {
  FLOTILLA_RETURN_IF_ERROR(workshop_.disk.CreateFolder(workshop_.folder));
  for (const storage::SnapshotFile& table : checkpoint.manifest.files) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::string bytes, ReadTable(workshop_.store, table));
    FLOTILLA_ASSIGN_OR_RETURN(
        const std::unique_ptr<File> file,
        workshop_.disk.Open(JoinPath(workshop_.folder, table.name), OpenMode::kCreate));
    FLOTILLA_RETURN_IF_ERROR(file->Write(0, bytes));
    FLOTILLA_RETURN_IF_ERROR(file->Close());
  }
  FLOTILLA_ASSIGN_OR_RETURN(
      engine_, workshop_.engines.Open(workshop_.folder, checkpoint.manifest.engine_note,
                                      /*create=*/false));
  return absl::OkStatus();
}

absl::Status RebuiltShard::Replay(const Recipe::Leg& leg, WallTime time) {
  LogReader log(workshop_.store);
  for (const LogPiece& piece : leg.pieces) {
    FLOTILLA_ASSIGN_OR_RETURN(std::vector<raft::Entry> entries, log.Read(piece));
    std::erase_if(entries, [&](const raft::Entry& one) { return one.index <= applied().index; });
    const auto cut = std::ranges::find_if(entries, [&](const raft::Entry& one) {
      return one.index > leg.end || (one.index > leg.floor && IsStampedAfter(one, time));
    });
    FLOTILLA_RETURN_IF_ERROR(Apply({entries.begin(), cut}));
    if (cut != entries.end()) return absl::OkStatus();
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

absl::Status RebuiltShard::ForEachRow(std::string_view prefix, RowVisitor visit) const {
  const std::unique_ptr<storage::RowIterator> row = engine_->NewIterator();
  for (row->Seek(prefix); row->Valid() && row->key().starts_with(prefix); row->Next()) {
    FLOTILLA_RETURN_IF_ERROR(visit(row->key(), row->value()));
  }
  return row->status();
}

absl::Status RebuiltShard::ForEachKey(
    std::string_view prefix,
    absl::FunctionRef<absl::Status(std::string_view key, const kv::DataRow& row)> visit) const {
  return ForEachRow(kv::DataRowKey(0, prefix),
                    [&](std::string_view row_key, std::string_view bytes) -> absl::Status {
                      const std::string_view key = kv::UserKey(row_key);
                      // A split leaves the other half's rows until they are swept.
                      if (!applied().descriptor.arc.Contains(sharding::SlotOf(key)))
                        return absl::OkStatus();
                      FLOTILLA_ASSIGN_OR_RETURN(const kv::DataRow row, kv::DecodeDataRow(bytes));
                      return row.expiry.HasPassed(applied().expiry.clock_ms) ? absl::OkStatus()
                                                                             : visit(key, row);
                    });
}

}  // namespace flotilla::backup
