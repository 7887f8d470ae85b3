#include "server/core/codec/snapshot_read_codec.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/coding.h"
#include "base/status_macros.h"
#include "flotilla/v1/kv.pb.h"
#include "server/core/codec/message_parts.h"
#include "sharding/page_token.h"

namespace flotilla::server {
namespace {

// The format is in docs/formats.md.
constexpr uint8_t kSnapshotTokenKind = 'P';
constexpr uint8_t kSnapshotTokenVersion = 1;

std::string EncodeSnapshotToken(const Snapshot& snapshot, std::string_view page_token) {
  std::string token;
  PutFormatHeader(token, kSnapshotTokenKind, kSnapshotTokenVersion);
  PutFixed64(token, snapshot.view);
  for (const sharding::SlotRange& slot_range : snapshot.slot_ranges)
    PutFixed16(token, slot_range.last.value);
  PutString(token, page_token);
  return token;
}

// Returns the page token inside.
absl::StatusOr<std::string> DecodeSnapshotToken(std::string_view token, Snapshot& snapshot) {
  Decoder in(token);
  if (!ReadFormatHeader(in, kSnapshotTokenKind, kSnapshotTokenVersion, "page token").ok()) {
    return absl::InvalidArgumentError("the page token is not from a snapshot_scan of this release");
  }
  snapshot.view = in.Fixed64();
  for (uint16_t first = 0; in.ok() && first < sharding::kSlotCount;) {
    const uint16_t last = in.Fixed16();
    if (last < first || last >= sharding::kSlotCount) in.Fail();
    snapshot.slot_ranges.push_back({{first}, {last}});
    first = last + 1;
  }
  const std::string_view page_token = in.String();
  if (!in.Finish("page token").ok() || snapshot.view == 0 || page_token.empty()) {
    return absl::InvalidArgumentError("the page token is malformed");
  }
  return std::string(page_token);
}

// It has no key, but ties the snapshot to the range whose writers were paused.
std::string FirstPageToken(uint32_t range_fingerprint) {
  return sharding::EncodePageToken(range_fingerprint, "");
}

absl::Status RefuseStaleSnapshot(int consistency) {
  if (consistency != v1::READ_CONSISTENCY_STALE) return absl::OkStatus();
  return absl::InvalidArgumentError("a snapshot read cannot be stale; leave `consistency` unset");
}

void EncodeSnapshotPage(const AnswerContext& answer, kv::ReadResult& result,
                        v1::ScanResponse* page) {
  for (std::optional<kv::Row>& row : result.rows) EncodeRow(*std::move(row), page->add_rows());
  page->set_count(result.count);
  const Snapshot snapshot{answer.view, std::move(result.covered_slots)};
  page->set_snapshot_token(EncodeSnapshotToken(snapshot, FirstPageToken(answer.range_fingerprint)));
  if (!result.resume_key.has_value()) return;
  page->set_next_page_token(EncodeSnapshotToken(
      snapshot, sharding::EncodePageToken(answer.range_fingerprint, *result.resume_key)));
  page->set_resume_key(*std::move(result.resume_key));
}

}  // namespace

absl::StatusOr<std::shared_ptr<SnapshotUse>> TakeSnapshotUse(OperationKind kind,
                                                             v1::ScanRequest& request) {
  FLOTILLA_RETURN_IF_ERROR(RefuseStaleSnapshot(request.consistency()));
  if (request.has_slots()) {
    return absl::InvalidArgumentError("a snapshot read covers all slots; leave `slots` unset");
  }
  auto use = std::make_shared<SnapshotUse>();
  use->caller_closes = request.keep_snapshot();
  if (!request.page_token().empty()) {
    FLOTILLA_ASSIGN_OR_RETURN(*request.mutable_page_token(),
                              DecodeSnapshotToken(request.page_token(), use->snapshot));
    const uint32_t range =
        sharding::RangeFingerprint(request.start_key(), request.end_key(), request.reverse());
    if (request.page_token() == FirstPageToken(range)) request.clear_page_token();
  } else if (kind == kKindOf<CloseSnapshot>) {
    return absl::InvalidArgumentError("close_snapshot needs a page token of the snapshot");
  }
  return use;
}

absl::StatusOr<std::shared_ptr<SnapshotUse>> TakeSnapshotUse(OperationKind /*kind*/,
                                                             const v1::BatchGetRequest& request) {
  FLOTILLA_RETURN_IF_ERROR(RefuseStaleSnapshot(request.consistency()));
  return std::shared_ptr<SnapshotUse>();
}

absl::StatusOr<std::shared_ptr<SnapshotUse>> TakeSnapshotUse(OperationKind /*kind*/,
                                                             const v1::RedisReadRequest& request) {
  if (request.snapshot_token().empty()) return std::shared_ptr<SnapshotUse>();
  FLOTILLA_RETURN_IF_ERROR(RefuseStaleSnapshot(request.consistency()));
  auto use = std::make_shared<SnapshotUse>();
  FLOTILLA_RETURN_IF_ERROR(DecodeSnapshotToken(request.snapshot_token(), use->snapshot).status());
  return use;
}

bool EncodeSnapshotResponse(const AnswerContext& answer, kv::ReadResult& result,
                            v1::PipelineResult* out) {
  if (answer.kind == kKindOf<SnapshotScan>) {
    EncodeSnapshotPage(answer, result, out->mutable_snapshot_scan());
  } else if (answer.kind == kKindOf<SnapshotGet>) {
    EncodeItems(result.rows, out->mutable_snapshot_get());
  } else if (answer.kind == kKindOf<CloseSnapshot>) {
    out->mutable_close_snapshot();
  } else {
    return false;
  }
  return true;
}

}  // namespace flotilla::server
