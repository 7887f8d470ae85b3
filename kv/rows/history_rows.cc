#include "kv/rows/history_rows.h"

#include "base/coding.h"
#include "base/field_codec.h"
#include "base/status_macros.h"
#include "kv/formats.h"

namespace flotilla::kv {

namespace {

constexpr char kChangePrefix = 0x13;
constexpr char kRangePrefix = 0x18;
constexpr char kSavedChangePrefix = 0x1a;

constexpr std::string_view kChangeRowName = "change row";
constexpr std::string_view kRangeRowName = "range row";

// Returns the range of the longest prefix, of at most `length` bytes, that contains `id`.
RangeRowId PrefixAround(const RangeRowId& id, size_t length) {
  if (id.to.empty()) return {};
  for (std::string prefix = id.from.substr(0, length); !prefix.empty(); prefix.pop_back()) {
    if (prefix.back() == '\xff') continue;
    std::string end = prefix;
    end.back() = static_cast<char>(static_cast<uint8_t>(end.back()) + 1);
    if (id.to <= end) return {prefix, end};
  }
  return {};
}

}  // namespace

std::string ChangeRowKey(uint64_t revision) {
  std::string out(1, kChangePrefix);
  PutOrdered64(out, revision);
  return out;
}

std::string ChangeRowsEnd() { return std::string(1, kChangePrefix + 1); }

std::string EncodeChangeRow(const ChangeRow& row) {
  std::string out;
  out.reserve(row.change.ByteSize());
  PutFormat(out, Format::kChangeRow);
  PutVarint(out, row.time_ms);
  PutChange(out, row.change);
  return out;
}

absl::StatusOr<ChangeRow> DecodeChangeRow(std::string_view bytes) {
  Decoder in(bytes);
  FLOTILLA_RETURN_IF_ERROR(ReadFormat(in, Format::kChangeRow, kChangeRowName));
  ChangeRow row{.time_ms = in.Varint(), .change = TakeChange(in)};
  FLOTILLA_RETURN_IF_ERROR(in.Finish(kChangeRowName));
  return row;
}

std::string RangeRowKey(const RangeRowId& id) {
  std::string out(1, kRangePrefix);
  PutString(out, id.from);
  return out.append(id.to);
}

std::string RangeRowsEnd() { return std::string(1, kRangePrefix + 1); }

absl::StatusOr<RangeRowId> DecodeRangeRowKey(std::string_view row_key) {
  Decoder in(row_key.substr(1));
  RangeRowId id{.from = std::string(in.String()), .to = std::string(in.rest())};
  if (!in.ok()) return absl::DataLossError("the key of a range row is malformed");
  return id;
}

// The lengths are part of the log's meaning.
std::array<RangeRowId, 3> WiderRanges(const RangeRowId& id) {
  return {PrefixAround(id, 16), PrefixAround(id, 4), RangeRowId()};
}

// No two ranges of a shard have the same start.
std::string SavedChangeRowKey(const RangeRow& range, uint64_t number) {
  std::string out(1, kSavedChangePrefix);
  PutOrdered64(out, range.start);
  PutOrdered64(out, number);
  return out;
}

std::string EncodeRangeRow(const RangeRow& row) {
  std::string out;
  PutFormat(out, Format::kRangeRow, row.user);
  PutVarint(out, row.start);
  PutVarint(out, row.renewed_ms);
  if (row.user.has_value()) FieldWriter{out}(row.is_widened, row.saved);
  return out;
}

absl::StatusOr<RangeRow> DecodeRangeRow(std::string_view bytes) {
  Decoder in(bytes);
  RowUser user;
  FLOTILLA_RETURN_IF_ERROR(ReadFormat(in, Format::kRangeRow, kRangeRowName, user));
  RangeRow row{
      .start = in.Varint(), .renewed_ms = in.Varint(), .user = std::optional<std::string>(user)};
  if (user.has_value()) FieldReader{in}(row.is_widened, row.saved);
  FLOTILLA_RETURN_IF_ERROR(in.Finish(kRangeRowName));
  return row;
}

}  // namespace flotilla::kv
