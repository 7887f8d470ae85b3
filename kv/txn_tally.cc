#include "kv/txn_tally.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/check.h"
#include "kv/typed_results.h"

namespace flotilla::kv {

uint64_t BytesReturnedBy(const CommandResult& result, const TxnBody& body) {
  uint64_t bytes = body.call.commands.empty() ? 0 : result.value.value().size();
  for (const Row& row : result.rows) bytes += row.key.size() + row.value.size();
  return bytes;
}

TxnTally::TxnTally(const TxnBody& body, const Limits& limits)
    : body_(body),
      max_bytes_(body.LimitsUnder(limits).bytes),
      results_(body.operations.size() + body.call.commands.size()),
      counts_(body.ranges.size()) {
  slots_.reserve(results_.size());
  for (const SimpleOperation& operation : body.operations) {
    slots_.push_back(sharding::SlotOf(KeyOf(operation)));
  }
  for (const redis::Words& words : body.call.commands)
    slots_.push_back(sharding::SlotOf(redis::RoutingKeyOf(words)));
}

void TxnTally::Add(CommandResult result) {
  if (result.code != ResultCode::kPrepared) {
    // A condition was false at some moment during the call, or the part is too large.
    FLOTILLA_CHECK(IsRecorded(result.code) && !result.conditions_held);
    settled_ = CommandResult{.code = result.code};
    return;
  }
  const Vote& vote = VoteOf(result);
  FLOTILLA_CHECK_EQ(vote.counts.size(), counts_.size());
  for (size_t i = 0; i < counts_.size(); ++i) counts_[i] += vote.counts[i];
  intent_bytes_ += vote.intent_bytes;
  // No slot votes twice.
  FLOTILLA_DCHECK(std::ranges::none_of(prepares_, [&result](const PreparedSlots& earlier) {
    return earlier.slots.Contains(result.slot_range->first);
  }));
  prepares_.push_back({*result.slot_range, vote.position});

  std::vector<uint32_t> positions;  // of the part's operations in the whole transaction
  for (uint32_t i = 0; i < slots_.size(); ++i) {
    if (result.slot_range->Contains(slots_[i])) positions.push_back(i);
  }
  if (vote.code != ResultCode::kOk) {
    // Operations on different keys are independent, so the first one to fail is the earliest.
    const uint32_t failed = positions.at(result.failed_operation.value());
    if (!failure_.has_value() || failed < *failure_->failed_operation) {
      failure_ = {.code = vote.code, .failed_operation = failed, .conditions_held = true};
    }
    return;
  }
  FLOTILLA_CHECK_EQ(result.nested.size(), positions.size());
  for (size_t i = 0; i < positions.size(); ++i) {
    returned_bytes_ += BytesReturnedBy(result.nested[i], body_);
    // Rows beyond the limit would only cost memory.
    if (returned_bytes_ <= max_bytes_) results_[positions[i]] = std::move(result.nested[i]);
  }
}

TxnTally::Decision TxnTally::Decide() && {
  if (settled_.has_value()) return {.answer = *std::move(settled_), .prepares = {}};
  if (!std::ranges::equal(counts_, body_.ranges, {}, {}, &RangeCount::count)) return {};
  if (failure_.has_value()) return {.answer = *std::move(failure_), .prepares = {}};
  if (intent_bytes_ > max_bytes_ || returned_bytes_ > max_bytes_) {
    return {.answer = {.code = ResultCode::kTooLarge}, .prepares = {}};
  }
  if (intent_bytes_ == 0) prepares_.clear();
  return {.answer = {.nested = std::move(results_), .conditions_held = true},
          .prepares = std::move(prepares_)};
}

}  // namespace flotilla::kv
