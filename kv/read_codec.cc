// Read requests and results to bytes and back. Layout: docs/formats.md, "Read request".
#include <algorithm>
#include <iterator>
#include <variant>

#include "base/coding.h"
#include "base/field_codec.h"
#include "base/status_macros.h"
#include "kv/cluster_version.h"
#include "kv/formats.h"
#include "kv/read.h"
#include "kv/row.h"

namespace flotilla::kv {

namespace {

constexpr std::string_view kRequestName = "read request";
constexpr std::string_view kResultName = "read result";

// Each released cluster version has the tags up to this number. The numbers never change.
constexpr uint8_t kLastReadTagOfVersion[] = {3, 4, 10, 14};
constexpr TagTable<ReadOperation> kReadTags;
static_assert(!kReadTags.has_duplicates(), "two kinds of reads have the same tag");
static_assert(std::size(kLastReadTagOfVersion) + 1 == kNewestClusterVersion);
static_assert(kReadTags.FitsReleases(kLastReadTagOfVersion),
              "a new tag takes a new number and the newest cluster version");

enum ResultFlag : uint8_t {
  kWrongShard = 1 << 0,
  kHasResumeKey = 1 << 1,
  kNamesSlotRange = 1 << 2,
  kHasLease = 1 << 3,
  kHasChanges = 1 << 4,
  kHasCoveredSlots = 1 << 5,
};
constexpr uint8_t kAllResultFlags = (1 << 6) - 1;

void ChangePageFields(auto& page, auto codec) {
  codec.Flags(page.has_more, page.is_partial, page.is_compacted);
  codec(page.through);
  codec.List(page.changes, [&codec](auto& change) { codec.Custom(change, PutChange, TakeChange); });
}

std::string TakeString(Decoder& in) { return std::string(in.String()); }

}  // namespace

std::string EncodeReadRequest(const ReadRequest& request) {
  std::string out;
  PutFormat(out, Format::kReadRequest);
  FieldWriter{out}(request.keyspace, request.operation);
  return out;
}

absl::StatusOr<ReadRequest> DecodeReadRequest(std::string_view bytes) {
  Decoder in(bytes);
  FLOTILLA_RETURN_IF_ERROR(ReadFormat(in, Format::kReadRequest, kRequestName));
  ReadRequest request;
  FieldReader{in}(request.keyspace, request.operation);
  FLOTILLA_RETURN_IF_ERROR(in.Finish(kRequestName));
  return request;
}

// The system keyspace does not count. Every release decodes a read of system rows and answers it,
// and a node must see the users of its cluster at any version.
uint32_t VersionNeededBy(const ReadRequest& read, uint32_t at_least) {
  if (IsOtherDatabase(read.keyspace)) at_least = std::max(at_least, kVersionWithDatabases);
  return std::max(at_least,
                  std::visit([](const auto& one) { return VersionOf(one); }, read.operation));
}

std::string EncodeReadResult(const ReadResult& result) {
  size_t size = 64;
  for (const std::optional<Row>& row : result.rows) {
    if (row.has_value()) size += row->key.size() + row->value.size() + 32;
  }
  for (const ChangePage& page : result.change_pages) size += page.ByteSize();
  std::string out;
  out.reserve(size);
  PutFormat(out, Format::kReadResult);
  uint8_t flags = 0;
  if (result.wrong_shard) flags |= kWrongShard;
  if (result.resume_key.has_value()) flags |= kHasResumeKey;
  if (result.slot_range.has_value()) flags |= kNamesSlotRange;
  if (result.lease_ttl_ms != 0) flags |= kHasLease;
  if (!result.change_pages.empty()) flags |= kHasChanges;
  if (!result.covered_slots.empty()) flags |= kHasCoveredSlots;
  PutFixed8(out, flags);
  PutVarint(out, result.applied.value());
  PutVarint(out, result.revision);
  PutVarint(out, result.shard_version);
  PutVarint(out, result.count);
  if (result.resume_key.has_value()) PutString(out, *result.resume_key);
  if (result.slot_range.has_value()) FieldWriter{out}(*result.slot_range);
  PutVarint(out, result.rows.size());
  for (const std::optional<Row>& row : result.rows) PutRow(out, row ? &*row : nullptr);
  if ((flags & kHasLease) != 0) PutVarint(out, result.lease_ttl_ms);
  if ((flags & kHasChanges) != 0) ChangePageFields(result.change_pages.front(), FieldWriter(out));
  if ((flags & kHasCoveredSlots) != 0) FieldWriter{out}(result.covered_slots);
  return out;
}

absl::StatusOr<ReadResult> DecodeReadResult(std::string_view bytes) {
  Decoder in(bytes);
  FLOTILLA_RETURN_IF_ERROR(ReadFormat(in, Format::kReadResult, kResultName));
  ReadResult result;
  const uint8_t flags = in.Fixed8();
  if ((flags & ~kAllResultFlags) != 0) in.Fail();
  result.wrong_shard = (flags & kWrongShard) != 0;
  result.applied = LogIndex(in.Varint());
  result.revision = in.Varint();
  result.shard_version = in.Varint();
  result.count = in.Varint();
  if ((flags & kHasResumeKey) != 0) result.resume_key = TakeString(in);
  if ((flags & kNamesSlotRange) != 0) FieldReader{in}(result.slot_range.emplace());
  const uint64_t count = in.Varint();
  for (uint64_t i = 0; in.ok() && i < count; ++i) result.rows.push_back(TakeRow(in));
  if ((flags & kHasLease) != 0) result.lease_ttl_ms = in.Varint();
  if ((flags & kHasChanges) != 0)
    ChangePageFields(result.change_pages.emplace_back(), FieldReader(in));
  if ((flags & kHasCoveredSlots) != 0) FieldReader{in}(result.covered_slots);
  FLOTILLA_RETURN_IF_ERROR(in.Finish(kResultName));
  return result;
}

}  // namespace flotilla::kv
