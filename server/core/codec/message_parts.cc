#include "server/core/codec/message_parts.h"

#include <utility>

#include "base/status_macros.h"
#include "flotilla/v1/kv.pb.h"

namespace flotilla::server {
namespace {

absl::Status DecodeComparison(v1::Comparison& comparison, kv::Condition& decoded) {
  if (comparison.relation() == v1::Comparison::RELATION_UNSPECIFIED ||
      !v1::Comparison::Relation_IsValid(comparison.relation())) {
    return absl::InvalidArgumentError("the comparison has no valid `relation`");
  }
  decoded.relation = static_cast<kv::Relation>(comparison.relation());
  switch (comparison.operand_case()) {
    case v1::Comparison::kVersion:
      decoded.kind = kv::Condition::Kind::kCompareVersion;
      decoded.version = comparison.version();
      return absl::OkStatus();
    case v1::Comparison::kValue:
      decoded.kind = kv::Condition::Kind::kCompareValue;
      decoded.value = std::move(*comparison.mutable_value());
      return absl::OkStatus();
    case v1::Comparison::kNumber:
      decoded.kind = kv::Condition::Kind::kCompareNumber;
      decoded.number = comparison.number();
      return absl::OkStatus();
    case v1::Comparison::OPERAND_NOT_SET:
      break;
  }
  return absl::InvalidArgumentError("the comparison has no operand: set version, value or number");
}

}  // namespace

absl::StatusOr<kv::Condition> DecodeCondition(v1::Condition& condition) {
  kv::Condition decoded;
  decoded.key = std::move(*condition.mutable_key());
  switch (condition.expected_case()) {
    case v1::Condition::kAbsent:
      if (!condition.absent()) return absl::InvalidArgumentError("`absent` must be true");
      decoded.kind = kv::Condition::Kind::kAbsent;
      return decoded;
    case v1::Condition::kExists:
      if (!condition.exists()) return absl::InvalidArgumentError("`exists` must be true");
      decoded.kind = kv::Condition::Kind::kExists;
      return decoded;
    case v1::Condition::kVersion:
      decoded.kind = kv::Condition::Kind::kVersion;
      decoded.version = condition.version();
      return decoded;
    case v1::Condition::kValue:
      decoded.kind = kv::Condition::Kind::kValue;
      decoded.value = std::move(*condition.mutable_value());
      return decoded;
    case v1::Condition::kCompare:
      FLOTILLA_RETURN_IF_ERROR(DecodeComparison(*condition.mutable_compare(), decoded));
      return decoded;
    case v1::Condition::kCreatedVersion:
      decoded.kind = kv::Condition::Kind::kCreatedVersion;
      decoded.version = condition.created_version();
      return decoded;
    case v1::Condition::kRangeCount:
      return absl::InvalidArgumentError("only a Txn takes a range_count as a condition");
    case v1::Condition::EXPECTED_NOT_SET:
      break;
  }
  return absl::InvalidArgumentError(
      "the condition expects nothing: set absent, exists, version, value, compare or "
      "created_version");
}

absl::StatusOr<kv::RangeCount> DecodeRangeCount(v1::Condition& condition) {
  if (!condition.key().empty()) {
    return absl::InvalidArgumentError("a condition with a range_count takes no `key`");
  }
  v1::Condition::RangeCount& range = *condition.mutable_range_count();
  return kv::RangeCount{std::move(*range.mutable_start_key()), std::move(*range.mutable_end_key()),
                        range.count()};
}

void EncodeRow(kv::Row row, v1::KeyValue* out) {
  out->set_key(std::move(row.key));
  out->set_value(std::move(row.value));
  out->set_version(row.version);
  out->set_created_version(row.created_version);
  out->set_expire_time_ms(row.expire_unix_ms);
  out->set_is_hash(row.is_collection());
  out->set_value_type(static_cast<v1::ValueType>(row.type));
  out->set_is_leased(row.is_leased);
}

void EncodeItems(std::vector<std::optional<kv::Row>>& rows, v1::BatchGetResponse* out) {
  for (std::optional<kv::Row>& row : rows) {
    v1::BatchGetResponse::Item* item = out->add_items();
    if (row.has_value()) EncodeRow(*std::move(row), item->mutable_row());
  }
}

}  // namespace flotilla::server
