#include "backup/page_sender.h"

#include <algorithm>

#include "backup/hint.h"
#include "base/check.h"
#include "base/limit.h"
#include "base/status_macros.h"

namespace flotilla::backup {

namespace {

using kv::RestorePage;

FLOTILLA_LIMIT(size_t, kPageBytes, 512 << 10, 1);
FLOTILLA_LIMIT(size_t, kBufferedBytesMax, 64 << 20, 1);
constexpr size_t kBytesPerRow = 32;
// The shard map shows a split within moments.
FLOTILLA_LIMIT(int, kSplitWaits, 300, 200);
FLOTILLA_LIMIT(Duration, kSplitWait, 100ms, 50ms);

}  // namespace

PageSender::PageSender(Cluster& cluster, Cluster::Layout layout, uint64_t restore_id)
    : cluster_(cluster), layout_(std::move(layout)), restore_id_(restore_id) {
  for (const sharding::ShardDescriptor& shard : layout_.shards) {
    buffers_.push_back(
        {.page = {.step = RestorePage::Step::kRows, .slot_range = shard.slot_range}});
  }
}

absl::Status PageSender::TellAll(const RestorePage& step) {
  // A step must not overtake rows.
  FLOTILLA_CHECK_EQ(buffered_bytes_, size_t{0});
  absl::Status told =
      ForEachShard(sharding::SlotRange(), [&](const auto& shard) { return Send(shard, step); });
  // A shard that has yet to begin proves that no row has left. So the others may serve again.
  if (absl::IsFailedPrecondition(told) && step.step <= RestorePage::Step::kBegin) {
    told.Update(TellAll({.step = RestorePage::Step::kCancel}));
  }
  return told;
}

// All shards have the same limits, so one of them is shown the largest row.
absl::Status PageSender::CheckLimits(const kv::Limits& needed) {
  const RestorePage::Key largest{std::string(needed.max_key_bytes, 'k'),
                                 std::string(needed.max_value_bytes, 'v'), 1, 1};
  absl::Status checked = ForEachShard({{0}, {0}}, [&](const auto& shard) {
    return Send(shard, {.step = RestorePage::Step::kCheck, .keys = {largest}});
  });
  if (!absl::IsFailedPrecondition(checked)) return checked;
  const std::string flags = "--max-key-size " + std::to_string(needed.max_key_bytes) +
                            " and --max-value-size " + std::to_string(needed.max_value_bytes);
  return WithHint(
      Annotate(checked, "the backup needs a cluster with " + flags),
      "raise the limits with flotilla cluster settings, or bootstrap a new cluster with them");
}

absl::Status PageSender::Add(uint32_t database, RestorePage::Key key) {
  Buffer& buffer = BufferOf(key.key);
  if (buffer.page.database != database && !buffer.page.keys.empty())
    FLOTILLA_RETURN_IF_ERROR(Flush(buffer));
  buffer.page.database = database;
  const size_t bytes = key.key.size() + key.value.size();
  buffer.page.keys.push_back(std::move(key));
  return Count(buffer, bytes);
}

absl::Status PageSender::Add(RestorePage::Field field) {
  Buffer& buffer = BufferOf(field.key);
  const size_t bytes = field.key.size() + field.name.size() + field.row.size();
  buffer.page.fields.push_back(std::move(field));
  return Count(buffer, bytes);
}

PageSender::Buffer& PageSender::BufferOf(std::string_view key) {
  const sharding::Slot slot = sharding::SlotOf(key);
  const auto buffer = std::ranges::lower_bound(
      buffers_, slot, {}, [](const Buffer& one) { return one.page.slot_range.last; });
  // Cluster::GetLayout returns only slot ranges that cover the ring.
  FLOTILLA_CHECK(buffer != buffers_.end());
  return *buffer;
}

absl::Status PageSender::Count(Buffer& buffer, size_t bytes) {
  buffer.bytes += kBytesPerRow + bytes;
  buffered_bytes_ += kBytesPerRow + bytes;
  if (buffer.bytes >= kPageBytes) return Flush(buffer);
  return buffered_bytes_ >= kBufferedBytesMax ? Flush() : absl::OkStatus();
}

absl::Status PageSender::Flush() {
  for (Buffer& buffer : buffers_) {
    if (buffer.bytes > 0) FLOTILLA_RETURN_IF_ERROR(Flush(buffer));
  }
  FLOTILLA_CHECK_EQ(buffered_bytes_, size_t{0});
  return absl::OkStatus();
}

absl::Status PageSender::Flush(Buffer& buffer) {
  FLOTILLA_RETURN_IF_ERROR(ForEachShard(buffer.page.slot_range, [&](const auto& shard) {
    RestorePage page = buffer.page;
    const auto is_foreign = [&](const auto& row) {
      return !shard.slot_range.Contains(sharding::SlotOf(row.key));
    };
    std::erase_if(page.keys, is_foreign);
    std::erase_if(page.fields, is_foreign);
    return Send(shard, std::move(page));
  }));
  buffer.page.keys.clear();
  buffer.page.fields.clear();
  FLOTILLA_CHECK_LE(buffer.bytes, buffered_bytes_);
  buffered_bytes_ -= std::exchange(buffer.bytes, 0);
  return absl::OkStatus();
}

absl::Status PageSender::Send(const SessionMerge& sessions) {
  FLOTILLA_CHECK_EQ(buffered_bytes_, size_t{0});
  return ForEachShard(sharding::SlotRange(), [&](const auto& shard) -> absl::Status {
    RestorePage page{.step = RestorePage::Step::kRows};
    size_t bytes = 0;
    for (RestorePage::Session& session : sessions.For(shard.slot_range)) {
      bytes += kBytesPerRow + session.answers.size();
      page.sessions.push_back(std::move(session));
      if (bytes < kPageBytes) continue;
      FLOTILLA_RETURN_IF_ERROR(Send(shard, page));
      page.sessions.clear();
      bytes = 0;
    }
    return page.sessions.empty() ? absl::OkStatus() : Send(shard, std::move(page));
  });
}

absl::Status PageSender::ForEachShard(const sharding::SlotRange& slot_range, ShardWork work) {
  int waits = 0;
  for (sharding::Slot next = slot_range.first; next <= slot_range.last;) {
    const sharding::ShardDescriptor shard = *std::ranges::lower_bound(
        layout_.shards, next, {}, [](const auto& one) { return one.slot_range.last; });
    absl::Status done = work(shard);
    if (done.ok()) {
      next.value = shard.slot_range.last.value + 1;
    } else if (absl::IsOutOfRange(done) && ++waits < kSplitWaits) {
      cluster_.Pause(kSplitWait);
      FLOTILLA_ASSIGN_OR_RETURN(layout_, cluster_.GetLayout());
    } else {
      return done;
    }
  }
  return absl::OkStatus();
}

absl::Status PageSender::Send(const sharding::ShardDescriptor& shard, RestorePage page) {
  page.id = restore_id_;
  page.slot_range = shard.slot_range;
  FLOTILLA_ASSIGN_OR_RETURN(const kv::CommandResult result, cluster_.Restore(shard.shard, page));
  met_unfinished_ |= !result.replayed;
  if (result.code == kv::ResultCode::kOk) return absl::OkStatus();
  const std::string why = result.value.value_or("a key or value exceeds this cluster's limits");
  const bool is_in_use = page.step <= RestorePage::Step::kBegin && result.value.has_value();
  return WithHint(
      absl::FailedPreconditionError(
          (is_in_use ? "the cluster is not new, so nothing can be restored into shard "
                     : "cannot restore into shard ") +
          ToString(shard.shard) + ": " + why),
      why.find("unfinished") != std::string::npos
          ? "finish that restore with its --at and --prefix, or start with empty data directories"
          : "restore into a new cluster that no client has used, or use --live to restore keys "
            "into this one");
}

}  // namespace flotilla::backup
