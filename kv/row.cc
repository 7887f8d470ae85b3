#include "kv/row.h"

namespace flotilla::kv {

namespace {

enum RowFlag : uint8_t {
  kPresent = 1 << 0,
  kExpires = 1 << 1,
  kIsHash = 1 << 2,
  kIsLeased = 1 << 3,
  kHasType = 1 << 4,  // neither a string nor a hash

};
constexpr uint8_t kAllRowFlags = kPresent | kExpires | kIsHash | kIsLeased | kHasType;

ValueType TakeValueType(Decoder& in, uint8_t flags) {
  if ((flags & kHasType) == 0)
    return (flags & kIsHash) != 0 ? ValueType::kHash : ValueType::kString;
  const auto type = static_cast<ValueType>(in.Fixed8());
  if (!IsTreeType(type) || (flags & kIsHash) != 0) in.Fail();
  return type;
}

}  // namespace

void PutRow(std::string& out, const Row* row) {
  if (row == nullptr) return PutFixed8(out, 0);
  PutFixed8(out, kPresent | (row->expire_unix_ms != 0 ? kExpires : 0) |
                     (row->type == ValueType::kHash ? kIsHash : 0) |
                     (IsTreeType(row->type) ? kHasType : 0) | (row->is_leased ? kIsLeased : 0));
  PutString(out, row->key);
  PutString(out, row->value);
  PutVarint(out, row->version);
  PutVarint(out, row->created_version);
  if (row->expire_unix_ms != 0) PutVarint(out, row->expire_unix_ms);
  if (IsTreeType(row->type)) PutFixed8(out, static_cast<uint8_t>(row->type));
}

std::optional<Row> TakeRow(Decoder& in) {
  const uint8_t flags = in.Fixed8();
  if (flags == 0) return std::nullopt;
  if ((flags & kPresent) == 0 || (flags & ~kAllRowFlags) != 0) in.Fail();
  return Row{.key = std::string(in.String()),
             .value = std::string(in.String()),
             .version = in.Varint(),
             .created_version = in.Varint(),
             .expire_unix_ms = (flags & kExpires) != 0 ? in.Varint() : 0,
             .type = TakeValueType(in, flags),
             .is_leased = (flags & kIsLeased) != 0};
}

}  // namespace flotilla::kv
