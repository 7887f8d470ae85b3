// The first byte of every format of kv/ (docs/formats.md), and the newest version of each that this
// build reads and the one that it writes. Letters, so that they can be told apart in a hex dump.
#ifndef FLOTILLA_KV_FORMATS_H_
#define FLOTILLA_KV_FORMATS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "base/coding.h"

namespace flotilla::kv {

enum class Format : uint8_t {
  kAppliedRow = 'A',
  kDroppedPagesRow = 'B',
  kCommand = 'C',
  kTxnRecordRow = 'D',
  kEntryPayload = 'E',
  kWatermarkRow = 'F',
  kShardRow = 'G',
  kHashRow = 'H',
  kIntentsRow = 'I',
  kHoldRow = 'J',
  kRangeRow = 'K',
  kLeaseRow = 'L',
  kLeaseKeysRow = 'M',
  kLocksRow = 'N',
  kTxnListRow = 'O',
  kReadResult = 'P',
  kReadRequest = 'Q',
  kResult = 'R',
  kSessionRow = 'S',
  kSessionToken = 'T',
  kLeaseUsageRow = 'U',
  kDataRow = 'V',
  kLeasedDataRow = 'W',
  kChangeRow = 'X',
};

inline constexpr uint8_t kFormatVersion = 1;

inline void PutFormat(std::string& out, Format format) {
  PutFormatHeader(out, static_cast<uint8_t>(format), kFormatVersion);
}
inline absl::Status ReadFormat(Decoder& in, Format format, std::string_view what) {
  return ReadFormatHeader(in, static_cast<uint8_t>(format), kFormatVersion, what);
}

// A row that is charged to a user has version 2, and the user's name follows its header.
inline constexpr uint8_t kFormatVersionWithUser = 2;
using RowUser = std::optional<std::string_view>;

inline void PutFormat(std::string& out, Format format, RowUser user) {
  if (!user.has_value()) return PutFormat(out, format);
  PutFormatHeader(out, static_cast<uint8_t>(format), kFormatVersionWithUser);
  PutString(out, *user);
}
inline absl::Status ReadFormat(Decoder& in, Format format, std::string_view what, RowUser& user) {
  FormatHeader header;
  absl::Status status =
      ReadFormatHeader(in, static_cast<uint8_t>(format), kFormatVersionWithUser, what, &header);
  if (status.ok() && header.version == kFormatVersionWithUser) user = in.String();
  return status;
}
inline RowUser UnlessAnonymous(std::string_view user) {
  return user.empty() ? std::nullopt : RowUser(user);
}

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_FORMATS_H_
