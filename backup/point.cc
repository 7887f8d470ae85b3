#include "backup/point.h"

#include <algorithm>

#include "backup/store.h"
#include "base/coding.h"
#include "base/crc32c.h"
#include "base/decimal.h"
#include "base/field_codec.h"
#include "base/status_macros.h"

namespace flotilla::backup {

namespace {

constexpr auto kWithOtherPieces = static_cast<uint8_t>(PointVersion::k2);
constexpr auto kWithTransactions = static_cast<uint8_t>(PointVersion::k3);
constexpr auto kWithDatabases = static_cast<uint8_t>(PointVersion::k4);
constexpr RecordFormat kPointFormat{'B', kWithDatabases, "backup point"};
constexpr size_t kDigits = 10;

void BaseFields(auto& base, auto& codec) {
  codec(base.shard, base.index, base.parent);
  // A parent is older than its child, so the way to a checkpoint has an end.
  if (!base.parent.is_none()) return codec.Require(base.parent < base.shard);
  codec(base.log_time, base.node);
  codec.Nested(base.manifest, storage::EncodeSnapshotManifest, storage::DecodeSnapshotManifest);
  if (codec.Since(kWithTransactions)) codec(base.first_point);
}

void PointFields(auto& point, auto& codec) {
  codec(point.cluster, point.number, point.time);
  if (codec.Since(kWithDatabases)) {
    codec.Flags(point.features.transactions, point.features.databases);
  } else {
    codec.Implied(point.features.transactions, codec.Since(kWithTransactions));
  }
  codec.List(point.marks,
             [&codec](auto& mark) { codec(mark.shard, mark.slot_range, mark.floor, mark.end); });
  codec.List(point.bases, [&codec](auto& base) { BaseFields(base, codec); });
  codec.List(point.pieces, [&codec](auto& piece) {
    codec(piece.shard, piece.first, piece.last, piece.file, piece.offset, piece.size);
    codec.Fixed32(piece.crc32c);
    if (codec.Since(kWithOtherPieces)) codec(piece.point);
  });
}

// Names sort as their numbers do.
std::string Padded(uint64_t number) {
  const std::string digits = std::to_string(number);
  return std::string(kDigits - std::min(digits.size(), kDigits), '0').append(digits);
}

}  // namespace

std::string EncodePoint(const Point& point, PointVersion version) {
  if (point.features.transactions) version = PointVersion::k3;
  if (point.features.databases) version = PointVersion::k4;
  return WithCrc32c(kPointFormat.Write(static_cast<uint8_t>(version),
                                       [&](FieldWriter& codec) { PointFields(point, codec); }));
}

absl::StatusOr<Point> DecodePoint(std::string_view bytes) {
  const std::optional<std::string_view> body = WithoutCrc32c(bytes);
  if (!body.has_value()) return absl::DataLossError("its checksum is wrong");
  Point point;
  FLOTILLA_RETURN_IF_ERROR(kPointFormat.Read(*body, [&point](FieldReader& codec) {
    PointFields(point, codec);
    if (codec.Since(kWithOtherPieces)) return;
    for (LogPiece& piece : point.pieces) piece.point = point.number;
  }));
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

std::string NameOfPoint(uint64_t number) { return JoinPath(kPointsDir, Padded(number)); }

std::string NameOf(const storage::SnapshotFile& table) {
  return JoinPath(kTablesDir, Padded(table.crc32c) + '-' + Padded(table.size) + '-' + table.name);
}

std::string NameOf(const LogPiece& piece) {
  return JoinPath(kLogDir, Padded(piece.point) + '-' + Padded(piece.file));
}

std::optional<uint64_t> NumberInName(std::string_view name) {
  if (name.size() < kDigits) return std::nullopt;
  return ParseNumber<uint64_t>(name.substr(0, kDigits));
}

}  // namespace flotilla::backup
