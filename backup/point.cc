#include "backup/point.h"

#include <algorithm>

#include "backup/store.h"
#include "base/coding.h"
#include "base/crc32c.h"
#include "base/decimal.h"
#include "base/status_macros.h"
#include "kv/commands/field_codec.h"

namespace flotilla::backup {

namespace {

constexpr uint8_t kPointKind = 'B';
constexpr size_t kDigits = 10;
constexpr size_t kChecksumBytes = 4;

void PutTime(std::string& out, WallTime time) {
  PutSignedVarint(out, time.time_since_epoch().count());
}

void PutBase(std::string& out, const Base& base, PointVersion version) {
  PutVarint(out, base.shard.value());
  PutVarint(out, base.index.value());
  PutVarint(out, base.parent.value());
  if (!base.parent.is_none()) return;
  PutTime(out, base.log_time);
  PutVarint(out, base.node.value());
  PutString(out, storage::EncodeSnapshotManifest(base.manifest));
  if (version >= PointVersion::k3) PutVarint(out, base.first_point);
}

absl::StatusOr<Base> TakeBase(Decoder& in, PointVersion version) {
  Base base{ShardId(in.Varint()), LogIndex(in.Varint()), ShardId(in.Varint())};
  if (!base.parent.is_none()) {
    // A parent is older than its child, so the way to a checkpoint has an end.
    if (base.parent >= base.shard) in.Fail();
    return base;
  }
  base.log_time = WallTime(Duration(in.SignedVarint()));
  base.node = NodeId(in.Varint());
  FLOTILLA_ASSIGN_OR_RETURN(base.manifest, storage::DecodeSnapshotManifest(in.String()));
  if (version >= PointVersion::k3) base.first_point = in.Varint();
  return base;
}

// Names sort as their numbers do.
std::string Padded(uint64_t number) {
  const std::string digits = std::to_string(number);
  return std::string(kDigits - std::min(digits.size(), kDigits), '0').append(digits);
}

}  // namespace

std::string EncodePoint(const Point& point, PointVersion version) {
  if (point.has_transactions) version = PointVersion::k3;
  std::string out;
  PutFormatHeader(out, kPointKind, static_cast<uint8_t>(version));
  PutFixed64(out, point.cluster.value());
  PutVarint(out, point.number);
  PutTime(out, point.time);
  PutVarint(out, point.marks.size());
  for (const Mark& mark : point.marks) {
    PutVarint(out, mark.shard.value());
    kv::PutArc(out, mark.arc);
    PutVarint(out, mark.floor.value());
    PutVarint(out, mark.end.value());
  }
  PutVarint(out, point.bases.size());
  for (const Base& base : point.bases) PutBase(out, base, version);
  PutVarint(out, point.pieces.size());
  for (const LogPiece& piece : point.pieces) {
    for (const uint64_t number : {piece.shard.value(), piece.first.value(), piece.last.value(),
                                  piece.file, piece.offset, piece.size}) {
      PutVarint(out, number);
    }
    PutFixed32(out, piece.crc32c);
    if (version >= PointVersion::k2) PutVarint(out, piece.point);
  }
  PutFixed32(out, Crc32c(out));
  return out;
}

absl::StatusOr<Point> DecodePoint(std::string_view bytes) {
  const std::string_view body = bytes.substr(0, bytes.size() - kChecksumBytes);
  if (bytes.size() < kChecksumBytes || Crc32c(body) != LoadFixed32(bytes.data() + body.size())) {
    return absl::DataLossError("its checksum is wrong");
  }
  Decoder in(body);
  constexpr auto kNewest = static_cast<uint8_t>(PointVersion::k3);
  FormatHeader header;
  FLOTILLA_RETURN_IF_ERROR(ReadFormatHeader(in, kPointKind, kNewest, "backup point", &header));
  Point point{ClusterId(in.Fixed64()), in.Varint(), WallTime(Duration(in.SignedVarint()))};
  const auto version = static_cast<PointVersion>(header.version);
  point.has_transactions = version >= PointVersion::k3;
  for (uint64_t left = in.Varint(); in.ok() && left > 0; --left) {
    point.marks.push_back(
        {ShardId(in.Varint()), kv::TakeArc(in), LogIndex(in.Varint()), LogIndex(in.Varint())});
  }
  for (uint64_t left = in.Varint(); in.ok() && left > 0; --left) {
    FLOTILLA_ASSIGN_OR_RETURN(Base base, TakeBase(in, version));
    point.bases.push_back(std::move(base));
  }
  for (uint64_t left = in.Varint(); in.ok() && left > 0; --left) {
    point.pieces.push_back({ShardId(in.Varint()), LogIndex(in.Varint()), LogIndex(in.Varint()),
                            point.number, in.Varint(), in.Varint(), in.Varint(), in.Fixed32()});
    if (version >= PointVersion::k2) point.pieces.back().point = in.Varint();
  }
  FLOTILLA_RETURN_IF_ERROR(in.Finish("backup point"));
  return point;
}

std::string EncodeEntries(std::span<const raft::Entry> entries) {
  std::string out;
  for (const raft::Entry& entry : entries) {
    PutVarint(out, entry.term.value());
    PutFixed8(out, static_cast<uint8_t>(entry.kind));
    PutString(out, View(entry.payload));
  }
  return out;
}

absl::StatusOr<std::vector<raft::Entry>> DecodeEntries(std::string_view bytes, LogIndex first) {
  std::vector<raft::Entry> entries;
  Decoder in(bytes);
  while (!in.done()) {
    entries.push_back({first + entries.size(), Term(in.Varint()),
                       static_cast<raft::EntryKind>(in.Fixed8()),
                       MakeBytes(std::string(in.String()))});
  }
  FLOTILLA_RETURN_IF_ERROR(in.Finish("a piece of the log"));
  return entries;
}

std::string NameOfPoint(uint64_t number) { return JoinPath(kPointsFolder, Padded(number)); }

std::string NameOf(const storage::SnapshotFile& table) {
  return JoinPath(kTablesFolder,
                  Padded(table.crc32c) + '-' + Padded(table.size) + '-' + table.name);
}

std::string NameOf(const LogPiece& piece) {
  return JoinPath(kLogFolder, Padded(piece.point) + '-' + Padded(piece.file));
}

std::optional<uint64_t> NumberInName(std::string_view name) {
  if (name.size() < kDigits) return std::nullopt;
  return ParseNumber<uint64_t>(name.substr(0, kDigits));
}

}  // namespace flotilla::backup
