#include "kv/result.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/field_codec.h"
#include "base/status_macros.h"
#include "kv/formats.h"

namespace flotilla::kv {

namespace {

constexpr std::string_view kCommandResultName = "command result";
constexpr std::string_view kUnknownCode = "unknown";

// Which fields follow, in this order. Most results have none but a version.
enum Field : uint64_t {
  kHasValue = 1 << 0,
  kHasNested = 1 << 1,
  kHasFailedOperation = 1 << 2,
  kHasDeleted = 1 << 3,
  kHasNextKey = 1 << 4,
  kHasSessionToken = 1 << 5,
  kConditionsHeld = 1 << 6,  // no bytes of its own
  kReplayed = 1 << 7,        // no bytes of its own
  kHasSlotRange = 1 << 8,
  kHasRows = 1 << 9,
  kHasVotes = 1 << 10,
  kHasFingerprint = 1 << 11,
  kAllFields = (1 << 12) - 1,
};

uint64_t FieldsOf(const CommandResult& result) {
  uint64_t fields = 0;
  if (result.value.has_value()) fields |= kHasValue;
  if (!result.nested.empty()) fields |= kHasNested;
  if (result.failed_operation.has_value()) fields |= kHasFailedOperation;
  if (result.deleted != 0) fields |= kHasDeleted;
  if (!result.next_key.empty()) fields |= kHasNextKey;
  if (!result.session_token.empty()) fields |= kHasSessionToken;
  if (result.conditions_held) fields |= kConditionsHeld;
  if (result.replayed) fields |= kReplayed;
  if (result.slot_range.has_value()) fields |= kHasSlotRange;
  if (!result.rows.empty()) fields |= kHasRows;
  if (!result.votes.empty()) fields |= kHasVotes;
  if (result.fingerprint != 0) fields |= kHasFingerprint;
  return fields;
}

void PutBody(std::string& out, const CommandResult& result) {
  const uint64_t fields = FieldsOf(result);
  PutFixed8(out, static_cast<uint8_t>(result.code));
  PutVarint(out, fields);
  PutVarint(out, result.version);
  if ((fields & kHasValue) != 0) PutString(out, *result.value);
  if ((fields & kHasNested) != 0) {
    PutVarint(out, result.nested.size());
    for (const CommandResult& nested : result.nested) PutBody(out, nested);
  }
  if ((fields & kHasFailedOperation) != 0) PutVarint(out, *result.failed_operation);
  if ((fields & kHasDeleted) != 0) PutVarint(out, result.deleted);
  if ((fields & kHasNextKey) != 0) PutString(out, result.next_key);
  if ((fields & kHasSessionToken) != 0) PutString(out, result.session_token);
  if ((fields & kHasSlotRange) != 0) FieldWriter{out}(*result.slot_range);
  FLOTILLA_CHECK_LE(result.rows.size(), 1U);
  if ((fields & kHasRows) != 0) PutRow(out, &result.rows.front());
  if ((fields & kHasVotes) != 0) FieldWriter{out}(result.votes);
  if ((fields & kHasFingerprint) != 0) PutFixed32(out, result.fingerprint);
}

enum class Level { kTop, kNested };

CommandResult TakeBody(Decoder& in, Level level) {
  CommandResult result;
  result.code = static_cast<ResultCode>(in.Fixed8());
  if (ToString(result.code) == kUnknownCode) in.Fail();
  const uint64_t fields = in.Varint();
  // Only operations of a batch nest, and those have no operations of their own.
  if ((fields & ~uint64_t{kAllFields}) != 0) in.Fail();
  if (level == Level::kNested && (fields & kHasNested) != 0) in.Fail();
  if (!in.ok()) return result;
  result.version = in.Varint();
  if ((fields & kHasValue) != 0) result.value = std::string(in.String());
  if ((fields & kHasNested) != 0) {
    const uint64_t count = in.Varint();
    if (count > in.rest().size()) in.Fail();
    for (uint64_t i = 0; in.ok() && i < count; ++i) {
      result.nested.push_back(TakeBody(in, Level::kNested));
    }
  }
  if ((fields & kHasFailedOperation) != 0) {
    const uint64_t position = in.Varint();
    if (position > std::numeric_limits<uint32_t>::max()) in.Fail();
    result.failed_operation = static_cast<uint32_t>(position);
  }
  if ((fields & kHasDeleted) != 0) result.deleted = in.Varint();
  if ((fields & kHasNextKey) != 0) result.next_key = std::string(in.String());
  if ((fields & kHasSessionToken) != 0) result.session_token = std::string(in.String());
  if ((fields & kHasSlotRange) != 0) FieldReader{in}(result.slot_range.emplace());
  if ((fields & kHasRows) != 0) {
    std::optional<Row> row = TakeRow(in);
    if (!row.has_value()) in.Fail();
    result.rows.push_back(std::move(row).value_or(Row()));
  }
  if ((fields & kHasVotes) != 0) FieldReader{in}(result.votes);
  if ((fields & kHasFingerprint) != 0) {
    result.fingerprint = in.Fixed32();
    if (result.fingerprint == 0 || level == Level::kNested) in.Fail();
  }
  result.conditions_held = (fields & kConditionsHeld) != 0;
  result.replayed = (fields & kReplayed) != 0;
  return result;
}

}  // namespace

std::string_view ToString(ResultCode code) {
  switch (code) {
    case ResultCode::kOk:
      return "ok";
    case ResultCode::kNotFound:
      return "not found";
    case ResultCode::kCompareFailed:
      return "compare failed";
    case ResultCode::kNotANumber:
      return "not a number";
    case ResultCode::kOverflow:
      return "overflow";
    case ResultCode::kTooLarge:
      return "too large";
    case ResultCode::kSessionUnknown:
      return "session unknown";
    case ResultCode::kSequenceForgotten:
      return "sequence forgotten";
    case ResultCode::kWindowFull:
      return "window full";
    case ResultCode::kWrongShard:
      return "wrong shard";
    case ResultCode::kInvalid:
      return "invalid";
    case ResultCode::kEntryFull:
      return "entry full";
    case ResultCode::kSessionOfParent:
      return "session of a parent shard";
    case ResultCode::kShardChanging:
      return "shard changing";
    case ResultCode::kWrongType:
      return "wrong type";
    case ResultCode::kSessionOfOtherShard:
      return "session of another shard";
    case ResultCode::kLeaseNotFound:
      return "lease not found";
    case ResultCode::kTooManyLeases:
      return "too many leases";
    case ResultCode::kTooManyLeasedKeys:
      return "too many leased keys";
    case ResultCode::kLocked:
      return "locked";
    case ResultCode::kTooManyLocks:
      return "too many locks";
    case ResultCode::kPrepared:
      return "prepared";
    case ResultCode::kSequenceReused:
      return "sequence reused";
  }
  return kUnknownCode;
}

bool CommandResult::HoldsRows() const {
  return std::ranges::any_of(nested, [](const CommandResult& one) { return !one.rows.empty(); });
}

bool IsRecorded(ResultCode code) {
  return code <= ResultCode::kTooLarge || code == ResultCode::kWrongType ||
         (code >= ResultCode::kLeaseNotFound && code <= ResultCode::kTooManyLeasedKeys);
}

std::string EncodeResult(const CommandResult& result) {
  std::string out;
  PutFormat(out, Format::kResult);
  PutBody(out, result);
  return out;
}

absl::StatusOr<CommandResult> DecodeResult(std::string_view bytes) {
  Decoder in(bytes);
  FLOTILLA_RETURN_IF_ERROR(ReadFormat(in, Format::kResult, kCommandResultName));
  CommandResult result = TakeBody(in, Level::kTop);
  FLOTILLA_RETURN_IF_ERROR(in.Finish(kCommandResultName));
  return result;
}

}  // namespace flotilla::kv
