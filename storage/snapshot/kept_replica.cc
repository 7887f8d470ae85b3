#include "storage/snapshot/kept_replica.h"

#include <optional>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/decimal.h"
#include "base/field_codec.h"
#include "base/status_macros.h"
#include "raft/message_codec.h"
#include "storage/durable_dir.h"

namespace flotilla::storage {

namespace {

constexpr std::string_view kKeptDir = "kept";
constexpr std::string_view kKeptDescriptionFile = "KEPT";
constexpr uint8_t kWithSkip = 2;
constexpr RecordFormat kKeptFormat{'k', kWithSkip, "description of a kept replica"};

void KeptFields(auto& kept, auto& codec) {
  codec(kept.shard, kept.replica, kept.cause, kept.is_removed, kept.time, kept.engine_note,
        kept.first_index, kept.last_index);
  if (codec.Since(kWithSkip)) codec(kept.first_slot, kept.last_slot, kept.skip_to_revision);
}

std::string KeptEntriesPath(const std::string& dir, LogIndex first) {
  return JoinPath(dir, "log-" + ToString(first));
}

absl::StatusOr<std::string> ReadKeptFile(Disk& disk, const std::string& path) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::string bytes, ReadWholeFile(disk, path));
  const std::optional<std::string_view> body = WithoutCrc32c(bytes);
  if (!body.has_value()) return absl::DataLossError(path + " is damaged: checksum mismatch");
  return std::string(*body);
}

}  // namespace

std::string KeptStatePath(const std::string& dir) { return JoinPath(dir, "state"); }

absl::StatusOr<std::string> BeginKeptReplica(Disk& disk, const std::string& data_dir,
                                             ShardId shard) {
  for (uint64_t number = 1;; ++number) {
    std::string dir =
        JoinPath(JoinPath(data_dir, kKeptDir), ToString(shard) + "-" + std::to_string(number));
    FLOTILLA_ASSIGN_OR_RETURN(const bool is_finished, disk.Exists(KeptStatePath(dir)));
    if (is_finished) continue;
    // Without a state it has only copies of entries, which the log keeps until it is finished.
    FLOTILLA_RETURN_IF_ERROR(disk.RemoveTree(dir));
    FLOTILLA_RETURN_IF_ERROR(disk.CreateDir(dir));
    return dir;
  }
}

absl::Status WriteKeptEntries(Disk& disk, const std::string& dir,
                              std::span<const raft::Entry> entries) {
  FLOTILLA_CHECK(!entries.empty());
  std::string bytes;
  for (const raft::Entry& entry : entries) raft::EncodeEntry(entry, bytes);
  return ReplaceFileDurably(disk, KeptEntriesPath(dir, entries.front().index),
                            WithCrc32c(std::move(bytes)));
}

absl::Status FinishKeptReplica(Disk& disk, const KeptReplica& kept, const std::string& state) {
  std::string description = kKeptFormat.Write(
      kWithSkip, [&](FieldWriter& codec) { KeptFields(kept.description, codec); });
  FLOTILLA_RETURN_IF_ERROR(ReplaceFileDurably(disk, JoinPath(kept.dir, kKeptDescriptionFile),
                                              WithCrc32c(std::move(description))));
  // The state must not move into a directory that a crash could take away.
  FLOTILLA_RETURN_IF_ERROR(SyncDirAndParents(disk, kept.dir));
  FLOTILLA_RETURN_IF_ERROR(disk.Rename(state, KeptStatePath(kept.dir)));
  FLOTILLA_RETURN_IF_ERROR(disk.SyncDir(kept.dir));
  return disk.SyncDir(ParentDir(state));
}

absl::StatusOr<std::vector<KeptReplica>> ListKeptReplicas(Disk& disk, const std::string& data_dir) {
  const std::string parent = JoinPath(data_dir, kKeptDir);
  std::vector<KeptReplica> all;
  FLOTILLA_ASSIGN_OR_RETURN(const bool has_any, disk.Exists(parent));
  if (!has_any) return all;
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<std::string> names, disk.List(parent));
  for (const std::string& name : names) {
    const auto shard = ParseNumber<uint64_t>(std::string_view(name).substr(0, name.find('-')));
    const std::string dir = JoinPath(parent, name);
    // An operator may have put a file here, such as an export.
    if (!shard.has_value() || name.find('.') != std::string::npos) continue;
    FLOTILLA_ASSIGN_OR_RETURN(const bool is_finished, disk.Exists(KeptStatePath(dir)));
    if (!is_finished) continue;
    // A process may have ended between the rename and its sync. A reader's disk may be read-only.
    disk.SyncDir(dir).IgnoreError();
    const KeptDescription unreadable{.shard = ShardId(*shard)};
    all.push_back({.dir = dir, .description = ReadKeptDescription(disk, dir).value_or(unreadable)});
  }
  return all;
}

absl::StatusOr<KeptDescription> ReadKeptDescription(Disk& disk, const std::string& dir) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::string bytes,
                            ReadKeptFile(disk, JoinPath(dir, kKeptDescriptionFile)));
  KeptDescription kept;
  FLOTILLA_RETURN_IF_ERROR(
      kKeptFormat.Read(bytes, [&kept](FieldReader& codec) { KeptFields(kept, codec); }));
  return kept;
}

absl::StatusOr<std::vector<raft::Entry>> ReadKeptEntries(Disk& disk, const std::string& dir,
                                                         LogIndex first) {
  const std::string path = KeptEntriesPath(dir, first);
  const absl::StatusOr<std::string> bytes = ReadKeptFile(disk, path);
  if (absl::IsNotFound(bytes.status())) return absl::DataLossError(path + " is missing");
  FLOTILLA_RETURN_IF_ERROR(bytes.status());
  std::vector<raft::Entry> entries;
  Decoder in(*bytes);
  do {
    FLOTILLA_ASSIGN_OR_RETURN(raft::Entry entry, raft::DecodeEntry(in));
    if (entry.index != first + entries.size()) return absl::DataLossError(path + " has a gap");
    entries.push_back(std::move(entry));
  } while (!in.done());
  return entries;
}

}  // namespace flotilla::storage
