#include "node/state/data_dir.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/crc32c.h"
#include "base/decimal.h"
#include "base/field_codec.h"
#include "base/status_macros.h"
#include "kv/cluster_version.h"
#include "node/peer/address_codec.h"

namespace flotilla::node {

namespace {

constexpr uint8_t kIdentityKind = 0x49;  // 'I'

constexpr std::string_view kLockFile = "LOCK";
constexpr std::string_view kIdentityFile = "IDENTITY";
// A backup, so that the node survives the damage or loss of IDENTITY. It is never the older one.
constexpr std::string_view kIdentityCopyFile = "IDENTITY.copy";
// Exists in the log's directory while the node belongs to a cluster. It marks the directory as the
// node's original log, even while the log is still empty.
constexpr std::string_view kLogMarkerFile = "MEMBER";
// Created once the log names a replica. From then on the log always names one, or a tombstone.
constexpr std::string_view kLogInUseFile = "IN_USE";
// An empty file beside a replica's tables, which is deleted with them.
constexpr std::string_view kDamageMarkFile = "DAMAGED";
constexpr std::string_view kShardsDir = "shards";

// Refuses a directory with foreign files: it may belong to another program.
absl::Status CheckEmpty(Disk& disk, const std::string& path) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<std::string> names, disk.List(path));
  for (const std::string& name : names) {
    // A crash while the directory was formatted leaves these; with data in them, IDENTITY was lost.
    if (name == kShardsDir) {
      FLOTILLA_ASSIGN_OR_RETURN(const auto shards, disk.List(JoinPath(path, name)));
      if (shards.empty()) continue;
    }
    if (name == kLockFile || name == std::string(kIdentityFile) + ".tmp" || name == "lost+found") {
      continue;
    }
    return absl::FailedPreconditionError(
        "data directory " + path + " holds " + name +
        " but no IDENTITY: it is damaged, or belongs to another program");
  }
  return absl::OkStatus();
}

// The names of the directory and of the directories above, which may have been created with it,
// must survive: peers are about to learn the incarnation.
absl::Status SyncOwnName(Disk& disk, const std::string& path) {
  FLOTILLA_RETURN_IF_ERROR(disk.SyncDir(ParentDir(path)));
  for (std::string above = ParentDir(path); above != "/" && above != ".";) {
    above = ParentDir(above);
    absl::Status synced = disk.SyncDir(above);
    // A directory that this process may not read was there before it.
    if (!synced.ok() && synced.code() != absl::StatusCode::kPermissionDenied) return synced;
  }
  return absl::OkStatus();
}

absl::StatusOr<Identity> Format(Disk& disk, const std::string& path, NodeId node, Random& random) {
  FLOTILLA_RETURN_IF_ERROR(CheckEmpty(disk, path));
  Identity identity{.node = node, .incarnation = Incarnation(random.Next() | 1)};
  // Replicas sync only the names inside this directory, so its own name must be synced here.
  FLOTILLA_RETURN_IF_ERROR(disk.CreateDir(JoinPath(path, kShardsDir)));
  const std::string bytes = EncodeIdentity(identity);
  FLOTILLA_RETURN_IF_ERROR(ReplaceFileDurably(disk, JoinPath(path, kIdentityFile), bytes));
  FLOTILLA_RETURN_IF_ERROR(SyncOwnName(disk, path));
  FLOTILLA_RETURN_IF_ERROR(ReplaceFileDurably(disk, JoinPath(path, kIdentityCopyFile), bytes));
  return identity;
}

// The fields after the node's id.
void IdentityFields(auto& identity, auto codec) {
  codec(identity.incarnation, identity.cluster, identity.plan);
  codec.AtMost(kMaxListedNodes, identity.initial_members);
}

absl::StatusOr<Identity> DecodeIdentityUpTo(uint32_t version, std::string_view bytes,
                                            std::string_view name) {
  // Every version ends with a checksum. Check it first, so that a corrupt version byte is not
  // mistaken for a newer format.
  const std::optional<std::string_view> body = WithoutCrc32c(bytes);
  if (!body.has_value())
    return absl::DataLossError(std::string(name) + " is damaged: checksum mismatch");
  Decoder in(*body);
  FormatHeader header;
  FLOTILLA_RETURN_IF_ERROR(
      ReadFormatHeader(in, kIdentityKind, static_cast<uint8_t>(version), name, &header));
  Identity identity;
  identity.cluster_version = header.version;
  identity.node = NodeId(in.Fixed64());
  IdentityFields(identity, FieldReader(in));
  FLOTILLA_RETURN_IF_ERROR(in.Finish(name));
  return identity;
}

absl::StatusOr<Identity> ReadIdentity(Disk& disk, const std::string& path, std::string_view name,
                                      uint32_t version) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::string bytes, ReadWholeFile(disk, JoinPath(path, name)));
  return DecodeIdentityUpTo(version, bytes, name);
}

absl::StatusOr<bool> HasEitherIdentity(Disk& disk, const std::string& path) {
  FLOTILLA_ASSIGN_OR_RETURN(const bool exists, disk.Exists(JoinPath(path, kIdentityFile)));
  return exists ? true : disk.Exists(JoinPath(path, kIdentityCopyFile));
}

// Falls back to the copy if IDENTITY is missing or damaged.
absl::StatusOr<Identity> ReadEitherIdentity(Disk& disk, const std::string& path, uint32_t version) {
  absl::StatusOr<Identity> identity = ReadIdentity(disk, path, kIdentityFile, version);
  const bool is_missing = absl::IsNotFound(identity.status());
  if (!is_missing && !absl::IsDataLoss(identity.status())) return identity;
  absl::StatusOr<Identity> copy = ReadIdentity(disk, path, kIdentityCopyFile, version);
  if (copy.ok()) return copy;
  if (is_missing) return Annotate(copy.status(), "IDENTITY is missing, and its copy is unusable");
  return Annotate(identity.status(), "neither IDENTITY nor its copy is usable");
}

absl::Status LogIsGone(const std::string& path) {
  return absl::DataLossError(
      "the write-ahead log " + path +
      " is gone, and with it what this node has promised to its peers; "
      "mount or put back the log, or else replace the node and keep this directory");
}

bool IsLive(const std::vector<std::pair<ShardId, Generation>>& live, const std::string& shard,
            const std::string& generation) {
  return std::any_of(live.begin(), live.end(), [&](const auto& named) {
    return ToString(named.first) == shard && ToString(named.second) == generation;
  });
}

}  // namespace

std::string EncodeIdentity(const Identity& identity) {
  std::string out;
  // The format version is the cluster version, which every release checks before all else.
  PutFormatHeader(out, kIdentityKind, static_cast<uint8_t>(identity.cluster_version));
  PutFixed64(out, identity.node.value());
  IdentityFields(identity, FieldWriter(out));
  return WithCrc32c(std::move(out));
}

absl::StatusOr<Identity> DecodeIdentity(std::string_view bytes) {
  return DecodeIdentityUpTo(kv::kNewestClusterVersion, bytes, kIdentityFile);
}

DataDir::DataDir(Disk& disk, std::string path, std::unique_ptr<FileLock> lock, Identity identity)
    : disk_(disk), path_(std::move(path)), lock_(std::move(lock)), identity_(std::move(identity)) {}

absl::StatusOr<std::unique_ptr<DataDir>> DataDir::Open(Disk& disk, const std::string& path,
                                                       NodeId node, Random& random,
                                                       uint32_t supported_version) {
  FLOTILLA_RETURN_IF_ERROR(Annotate(disk.CreateDir(path), "cannot create the data directory"));
  auto lock = disk.Lock(JoinPath(path, kLockFile));
  if (!lock.ok()) return Annotate(lock.status(), "cannot lock data directory " + path);

  FLOTILLA_ASSIGN_OR_RETURN(const bool exists, HasEitherIdentity(disk, path));
  Identity identity;
  if (exists) {
    FLOTILLA_ASSIGN_OR_RETURN(identity, ReadEitherIdentity(disk, path, supported_version));
  } else {
    FLOTILLA_ASSIGN_OR_RETURN(identity, Format(disk, path, node, random));
  }
  if (identity.node != node) {
    return absl::FailedPreconditionError("data directory " + path + " belongs to node " +
                                         ToString(identity.node) + ", not to node " +
                                         ToString(node));
  }
  return std::unique_ptr<DataDir>(new DataDir(disk, path, *std::move(lock), std::move(identity)));
}

absl::StatusOr<Identity> DataDir::PeekIdentity(Disk& disk, const std::string& path) {
  FLOTILLA_ASSIGN_OR_RETURN(const bool exists, HasEitherIdentity(disk, path));
  if (!exists) return absl::InvalidArgumentError("it is not a data directory: IDENTITY is missing");
  return ReadEitherIdentity(disk, path, kv::kNewestClusterVersion);
}

absl::Status DataDir::SaveIdentity(Identity identity) {
  FLOTILLA_CHECK_EQ(identity.node, identity_.node);
  // Durable before anything can be promised: the log's own first file comes later, and a power cut
  // in between must not look like a log that was lost.
  FLOTILLA_RETURN_IF_ERROR(disk_.CreateDir(LogPath()));
  FLOTILLA_RETURN_IF_ERROR(disk_.SyncDir(path_));
  FLOTILLA_RETURN_IF_ERROR(ReplaceFileDurably(disk_, JoinPath(LogPath(), kLogMarkerFile), ""));
  const std::string bytes = EncodeIdentity(identity);
  FLOTILLA_RETURN_IF_ERROR(ReplaceFileDurably(disk_, JoinPath(path_, kIdentityCopyFile), bytes));
  FLOTILLA_RETURN_IF_ERROR(ReplaceFileDurably(disk_, JoinPath(path_, kIdentityFile), bytes));
  identity_ = std::move(identity);
  return absl::OkStatus();
}

void DataDir::RepairIdentityFiles() {
  const std::string bytes = EncodeIdentity(identity_);
  for (const std::string_view name : {kIdentityFile, kIdentityCopyFile}) {
    const absl::StatusOr<Identity> stored =
        ReadIdentity(disk_, path_, name, kv::kNewestClusterVersion);
    if (stored.ok() && EncodeIdentity(*stored) == bytes) continue;
    ReplaceFileDurably(disk_, JoinPath(path_, name), bytes).IgnoreError();
  }
}

std::string DataDir::LogPath() const { return JoinPath(path_, "log"); }

absl::Status DataDir::CheckLogIsThere() const {
  if (identity_.cluster.is_none()) return absl::OkStatus();
  FLOTILLA_ASSIGN_OR_RETURN(const bool there, disk_.Exists(JoinPath(LogPath(), kLogMarkerFile)));
  return there ? absl::OkStatus() : LogIsGone(LogPath());
}

absl::Status DataDir::CheckEmptyLogIsNew() const {
  FLOTILLA_ASSIGN_OR_RETURN(const bool in_use, disk_.Exists(JoinPath(LogPath(), kLogInUseFile)));
  return in_use ? LogIsGone(LogPath()) : absl::OkStatus();
}

absl::Status DataDir::MarkLogInUse() const {
  const std::string file = JoinPath(LogPath(), kLogInUseFile);
  FLOTILLA_ASSIGN_OR_RETURN(const bool marked, disk_.Exists(file));
  return marked ? absl::OkStatus() : ReplaceFileDurably(disk_, file, "");
}

std::string DataDir::ShardPath(ShardId shard) const {
  return JoinPath(JoinPath(path_, kShardsDir), ToString(shard));
}

std::string DataDir::GenerationPath(ShardId shard, Generation generation) const {
  return JoinPath(ShardPath(shard), ToString(generation));
}

std::vector<Generation> DataDir::GenerationsOf(ShardId shard) const {
  std::vector<Generation> generations;
  for (const std::string& name :
       disk_.List(ShardPath(shard)).value_or(std::vector<std::string>())) {
    if (const auto number = ParseNumber<uint64_t>(name)) generations.emplace_back(*number);
  }
  return generations;
}

bool DataDir::IsMarkedDamaged(ShardId shard, Generation generation) const {
  return disk_.Exists(JoinPath(GenerationPath(shard, generation), kDamageMarkFile)).value_or(false);
}

void DataDir::MarkDamaged(ShardId shard, Generation generation) const {
  disk_.Open(JoinPath(GenerationPath(shard, generation), kDamageMarkFile), OpenMode::kCreateOrReuse)
      .IgnoreError();
}

absl::Status DataDir::RemoveDamageMark(ShardId shard, Generation generation) const {
  if (!IsMarkedDamaged(shard, generation)) return absl::OkStatus();
  return disk_.Remove(JoinPath(GenerationPath(shard, generation), kDamageMarkFile));
}

absl::Status DataDir::RemoveUnnamedGenerations(
    const std::vector<std::pair<ShardId, Generation>>& live) const {
  const std::string shards = JoinPath(path_, kShardsDir);
  FLOTILLA_ASSIGN_OR_RETURN(const bool exists, disk_.Exists(shards));
  if (!exists) return absl::OkStatus();
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<std::string> names, disk_.List(shards));
  for (const std::string& shard : names) {
    const std::string dir = JoinPath(shards, shard);
    FLOTILLA_ASSIGN_OR_RETURN(const std::vector<std::string> generations, disk_.List(dir));
    for (const std::string& generation : generations) {
      if (IsLive(live, shard, generation)) continue;
      FLOTILLA_RETURN_IF_ERROR(disk_.RemoveTree(JoinPath(dir, generation)));
    }
  }
  return absl::OkStatus();
}

absl::Status DataDir::RemoveOtherGenerations(ShardId shard, Generation live) const {
  const std::string dir = ShardPath(shard);
  FLOTILLA_ASSIGN_OR_RETURN(const bool exists, disk_.Exists(dir));
  if (!exists) return absl::OkStatus();
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<std::string> names, disk_.List(dir));
  for (const std::string& name : names) {
    if (name == ToString(live)) continue;
    FLOTILLA_RETURN_IF_ERROR(disk_.RemoveTree(JoinPath(dir, name)));
  }
  return absl::OkStatus();
}

}  // namespace flotilla::node
