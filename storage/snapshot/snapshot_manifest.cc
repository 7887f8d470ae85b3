#include <limits>
#include <optional>
#include <utility>

#include "base/coding.h"
#include "base/crc32c.h"
#include "base/field_codec.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "raft/message_codec.h"
#include "storage/format_kinds.h"
#include "storage/leveldb/leveldb_table_check.h"
#include "storage/snapshot/snapshot_files.h"

namespace flotilla::storage {
namespace {

FLOTILLA_LIMIT(size_t, kReadBytes, 1 << 20, 256);

constexpr RecordFormat kManifestFormat{kSnapshotManifestKind, 1, "snapshot manifest"};

void ManifestFields(auto& manifest, auto& encoded_meta, auto& codec) {
  codec(manifest.group, encoded_meta, manifest.engine_note);
  codec.List(manifest.files, [&codec](auto& file) {
    codec(file.name, file.size);
    codec.Fixed32(file.crc32c);
  });
}

absl::Status Malformed(std::string_view why) {
  return absl::DataLossError("snapshot manifest: " + std::string(why));
}

// A manifest comes from another machine: its names must stay inside the directory.
bool IsPlainName(std::string_view name) {
  return !name.empty() && name != "." && name != ".." && name.find('/') == std::string_view::npos &&
         name.find('\0') == std::string_view::npos;
}

absl::Status CheckFiles(const std::vector<SnapshotFile>& files) {
  uint64_t left = std::numeric_limits<uint64_t>::max();
  std::string_view previous;
  for (const SnapshotFile& file : files) {
    if (!IsPlainName(file.name)) return Malformed("a file name that is none");
    if (file.name <= previous) return Malformed("file names out of order");
    if (file.size > left) return Malformed("an impossible size");
    left -= file.size;
    previous = file.name;
  }
  return absl::OkStatus();
}

absl::StatusOr<SnapshotFile> Describe(Disk& disk, const std::string& dir, const std::string& name) {
  // The checksum of a file covers its bytes as they are now, which the disk may have changed.
  if (IsLevelDBTable(name)) {
    FLOTILLA_RETURN_IF_ERROR(CheckLevelDBTable(disk, JoinPath(dir, name)));
  }
  FLOTILLA_ASSIGN_OR_RETURN(const std::unique_ptr<File> file,
                            disk.Open(JoinPath(dir, name), OpenMode::kReadOnly));
  SnapshotFile described{.name = name, .size = 0, .crc32c = Crc32c("")};
  while (true) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::string data, file->Read(described.size, kReadBytes));
    if (data.empty()) return described;
    described.size += data.size();
    described.crc32c = ExtendCrc32c(described.crc32c, data);
  }
}

}  // namespace

uint64_t SnapshotManifest::TotalBytes() const {
  uint64_t bytes = 0;
  for (const SnapshotFile& file : files) bytes += file.size;
  return bytes;
}

std::string EncodeSnapshotManifest(const SnapshotManifest& manifest) {
  const std::string meta = raft::EncodeSnapshotMeta(manifest.meta);
  return WithCrc32c(
      kManifestFormat.Write(1, [&](FieldWriter& codec) { ManifestFields(manifest, meta, codec); }));
}

absl::StatusOr<SnapshotManifest> DecodeSnapshotManifest(std::string_view bytes) {
  Decoder in(bytes);
  // A newer version may end in something else than a checksum: ask for the version first.
  FLOTILLA_RETURN_IF_ERROR(ReadFormatHeader(in, kSnapshotManifestKind, 1, "snapshot manifest"));
  if (in.rest().size() < sizeof(uint32_t)) return Malformed("cut short");
  const std::optional<std::string_view> body = WithoutCrc32c(bytes);
  if (!body.has_value()) return Malformed("wrong checksum");
  SnapshotManifest manifest;
  std::string meta;
  FLOTILLA_RETURN_IF_ERROR(kManifestFormat.Read(
      *body, [&](FieldReader& codec) { ManifestFields(manifest, meta, codec); }));
  FLOTILLA_ASSIGN_OR_RETURN(manifest.meta, raft::DecodeSnapshotMeta(meta));
  FLOTILLA_RETURN_IF_ERROR(CheckFiles(manifest.files));
  return manifest;
}

SnapshotDescriber::SnapshotDescriber(Disk& disk, std::string dir, ShardId group,
                                     const raft::SnapshotMeta& meta, std::string engine_note)
    : disk_(disk),
      dir_(std::move(dir)),
      manifest_{.group = group, .meta = meta, .engine_note = std::move(engine_note), .files = {}} {}

absl::StatusOr<bool> SnapshotDescriber::DescribeNext() {
  if (!names_.has_value()) {
    FLOTILLA_ASSIGN_OR_RETURN(names_, disk_.List(dir_));
  }
  if (manifest_.files.size() == names_->size()) return false;
  FLOTILLA_ASSIGN_OR_RETURN(SnapshotFile file,
                            Describe(disk_, dir_, (*names_)[manifest_.files.size()]));
  manifest_.files.push_back(std::move(file));
  return true;
}

}  // namespace flotilla::storage
