#include "kv/history.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/limit.h"

namespace flotilla::kv {

namespace {

// The parts of a change's first byte.
constexpr uint8_t kHasLaterRevision = 0x80;
constexpr int kChangeOutcomeShift = 5;
constexpr uint8_t kChangeTypeMask = (1 << kChangeOutcomeShift) - 1;

}  // namespace

void PutChange(std::string& out, const Change& change) {
  FLOTILLA_CHECK_LT(change.command, change.revision());
  const bool is_later = change.later_revision != 0;
  const int outcome = static_cast<int>(change.outcome) << kChangeOutcomeShift;
  PutFixed8(out, static_cast<uint8_t>(change.type) | outcome | (is_later ? kHasLaterRevision : 0));
  if (is_later) PutVarint(out, change.later_revision);
  PutVarint(out, change.revision() - change.command);
  PutRow(out, &change.row);
}

Change TakeChange(Decoder& in) {
  const uint8_t head = in.Fixed8();
  Change change{.type = static_cast<Change::Type>(head & kChangeTypeMask)};
  change.outcome = static_cast<Change::Outcome>((head & ~kHasLaterRevision) >> kChangeOutcomeShift);
  if (change.outcome > Change::Outcome::kAborted) in.Fail();
  if ((head & kHasLaterRevision) != 0) change.later_revision = in.Varint();
  const uint64_t since_command = in.Varint();
  change.row = TakeRow(in).value_or(Row());
  const bool is_known = change.type >= Change::Type::kPut && change.type <= Change::Type::kLapse;
  if (!is_known || since_command == 0 || since_command > change.revision()) in.Fail();
  change.command = change.revision() - since_command;
  return change;
}

size_t ChangePage::ByteSize() const {
  size_t bytes = 0;
  for (const Change& change : changes) bytes += change.ByteSize();
  return bytes;
}

bool ChangePager::Visit(const Change& change) {
  // A page also ends, perhaps empty, after this many bytes of changes that nobody wanted.
  FLOTILLA_LIMIT(size_t, kMaxVisitedBytes, 8 << 20, 1);
  if (change.command != command_) {
    if (bytes_ >= max_bytes_ || visited_bytes_ >= kMaxVisitedBytes) return EndAt(page_.through);
    command_ = change.command;
    before_command_ = page_.through;
    changes_before_command_ = page_.changes.size();
  }
  FLOTILLA_CHECK_GT(change.revision(), page_.through);
  before_change_ = std::exchange(page_.through, change.revision());
  visited_bytes_ += change.ByteSize();
  return true;
}

bool ChangePager::Take(Change change) {
  bytes_ += change.ByteSize();
  if (bytes_ <= hard_limit_ || page_.changes.empty()) {
    page_.changes.push_back(std::move(change));
    return true;
  }
  page_.is_partial = changes_before_command_ == 0;
  if (page_.is_partial) return EndAt(before_change_);
  page_.changes.resize(changes_before_command_);
  return EndAt(before_command_);
}

bool ChangePager::EndAt(uint64_t through) {
  page_.through = through;
  page_.has_more = true;
  return false;
}

ChangePage ChangePager::Finish(uint64_t newest) && {
  if (!page_.has_more) page_.through = std::max(page_.through, newest);
  return std::move(page_);
}

}  // namespace flotilla::kv
