#include "kv/row.h"

namespace flotilla::kv {

namespace {

enum RowFlag : uint8_t {
  kPresent = 1 << 0,
  kExpires = 1 << 1,
  kIsHash = 1 << 2,
  kIsLeased = 1 << 3
};
constexpr uint8_t kAllRowFlags = kPresent | kExpires | kIsHash | kIsLeased;

}  // namespace

void PutRow(std::string& out, const Row* row) {
  if (row == nullptr) return PutFixed8(out, 0);
  PutFixed8(out, kPresent | (row->expire_unix_ms != 0 ? kExpires : 0) |
                     (row->is_hash ? kIsHash : 0) | (row->is_leased ? kIsLeased : 0));
  PutString(out, row->key);
  PutString(out, row->value);
  PutVarint(out, row->version);
  PutVarint(out, row->created_version);
  if (row->expire_unix_ms != 0) PutVarint(out, row->expire_unix_ms);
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
             .is_hash = (flags & kIsHash) != 0,
             .is_leased = (flags & kIsLeased) != 0};
}

}  // namespace flotilla::kv
