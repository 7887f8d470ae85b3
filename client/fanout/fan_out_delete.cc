#include "client/fanout/fan_out_delete.h"

#include <algorithm>
#include <string>
#include <utility>

#include "client/calls/result_as.h"
#include "client/fanout/fan_out.h"
#include "sharding/page_token.h"

namespace flotilla::client {

StatusOr<std::unique_ptr<FanOut>> FanOutDelete::Of(DeleteRange range) {
  const StatusOr<uint32_t> fingerprint = ResumeAt(range.page_token, false, range.range);
  if (!fingerprint.ok()) return fingerprint.status();
  return std::unique_ptr<FanOut>(new FanOutDelete(std::move(range), *fingerprint));
}

FanOutDelete::FanOutDelete(DeleteRange range, uint32_t fingerprint)
    : page_size_(range.page_size),
      fingerprint_(fingerprint),
      range_(std::move(range.range)),
      cover_(sharding::SlotCover::WithoutKeys(range_.from, range_.to)) {}

std::vector<FanOut::Part> FanOutDelete::NextParts(const RouteTable& routes) {
  const std::vector<sharding::SlotRange> asked =
      sharding::CutAlong(cover_.Missing(), SlotRangesOf(routes));
  DeleteRange part;
  part.range = range_;
  if (page_size_ != 0 && !asked.empty()) {
    part.page_size = std::max<uint32_t>(1, page_size_ / static_cast<uint32_t>(asked.size()));
  }
  std::vector<Part> parts;
  parts.reserve(asked.size());
  for (const sharding::SlotRange& slots : asked) {
    parts.push_back({.operation = part, .slot = slots.first});
  }
  return parts;
}

Status FanOutDelete::OnPartDone(size_t, StatusOr<Result> result) {
  const bool has_run = result.ok();
  StatusOr<ShardDeletion> answer = ResultAs<ShardDeletion>(std::move(result));
  if (!answer.ok()) {
    any_unknown_ = any_unknown_ || has_run || answer.status().outcome() != Outcome::kNotApplied;
    return answer.status();
  }
  ShardDeletion& deletion = *answer;
  deleted_ += deletion.deleted;
  // Without the slot range, retrying the slots would loop forever, and treating them as done might
  // leave keys behind.
  if (!deletion.slot_range.has_value()) {
    any_unknown_ = true;
    return Status(StatusCode::kInternal, "the server does not say in which slots it has deleted",
                  "INTERNAL");
  }
  cover_.Add(*deletion.slot_range);
  const std::string& reach = deletion.resume_key;
  if (!reach.empty() && (range_.to.empty() || reach < range_.to)) {
    range_.to = reach;
    ends_early_ = true;
  }
  return Status();
}

Result FanOutDelete::End() {
  DeleteRangeResult result;
  result.deleted = deleted_;
  if (ends_early_) result.next_page_token = sharding::EncodePageToken(fingerprint_, range_.to);
  return result;
}

// The outcome is "not applied" only if no shard can have deleted a key.
Status FanOutDelete::Failure(Status of_part) const {
  const bool nothing = deleted_ == 0 && !any_unknown_;
  return Status({of_part.code(), of_part.message(), of_part.reason(),
                 nothing ? Outcome::kNotApplied : Outcome::kUnknown, of_part.retry_after(),
                 of_part.details()});
}

}  // namespace flotilla::client
