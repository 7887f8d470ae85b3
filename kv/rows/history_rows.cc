#include "kv/rows/history_rows.h"

#include "base/coding.h"
#include "base/status_macros.h"
#include "kv/formats.h"

namespace flotilla::kv {

namespace {

constexpr char kChangePrefix = 0x13;
constexpr char kRangePrefix = 0x18;

constexpr std::string_view kChangeRowName = "change row";
constexpr std::string_view kRangeRowName = "range row";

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

std::string EncodeRangeRow(const RangeRow& row) {
  std::string out;
  PutFormat(out, Format::kRangeRow);
  PutVarint(out, row.start);
  PutVarint(out, row.renewed_ms);
  return out;
}

absl::StatusOr<RangeRow> DecodeRangeRow(std::string_view bytes) {
  Decoder in(bytes);
  FLOTILLA_RETURN_IF_ERROR(ReadFormat(in, Format::kRangeRow, kRangeRowName));
  const RangeRow row{.start = in.Varint(), .renewed_ms = in.Varint()};
  FLOTILLA_RETURN_IF_ERROR(in.Finish(kRangeRowName));
  return row;
}

}  // namespace flotilla::kv
