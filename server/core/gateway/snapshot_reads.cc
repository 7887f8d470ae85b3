#include "server/core/gateway/snapshot_reads.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/limit.h"
#include "kv/command.h"
#include "kv/read.h"
#include "kv/typed_results.h"
#include "node/api/errors.h"
#include "node/api/request.h"
#include "node/api/retry_policy.h"
#include "server/core/gateway/slot_fan_out.h"
#include "sharding/scan_merge.h"

namespace flotilla::server {
namespace {

// Lives in a shared_ptr, which its request or its timer holds.
class ReadOnlyTxn final : public std::enable_shared_from_this<ReadOnlyTxn> {
 public:
  ReadOnlyTxn(node::Node& node, Executor& executor, const Clock& clock, node::WriteRequest request,
              node::ReadDone done)
      : node_(node),
        executor_(executor),
        clock_(clock),
        request_(std::move(request)),
        done_(std::move(done)) {}

  void Try() {
    node_.Write(request_, [self = shared_from_this()](node::WriteReply reply) {
      reply.error.ok() ? self->Answer(reply) : self->RetryOrFail(reply);
    });
  }

 private:
  void RetryOrFail(node::WriteReply& reply) {
    const MonoTime next = clock_.Now() + node::RetryDelay(reply.error, failures_++);
    // An overload goes to the caller, because no budget counts a request that waits here.
    const bool may_retry = reply.error.reason == node::Reason::kTxnConflict ||
                           node::MayRetry(reply.error, {.is_idempotent = true, .reroutes = true});
    if (!may_retry || next >= request_.context.deadline) {
      return done_({.error = std::move(reply.error), .milestones = reply.milestones});
    }
    executor_.PostAt(next, [self = shared_from_this()] { self->Try(); });
  }

  void Answer(node::WriteReply& reply) {
    node::ReadReply read{.milestones = reply.milestones};
    if (reply.result.code != kv::ResultCode::kOk) {
      read.error = node::InvalidRequest(absl::InvalidArgumentError(
          "the keys or their values exceed max-command-size; ask for fewer keys at once"));
      return done_(std::move(read));
    }
    for (kv::CommandResult& one : reply.result.nested) {
      std::optional<kv::Row>& row = read.result.rows.emplace_back();
      if (!one.rows.empty()) row = std::move(one.rows.front());
    }
    done_(std::move(read));
  }

  node::Node& node_;
  Executor& executor_;
  const Clock& clock_;
  const node::WriteRequest request_;
  node::ReadDone done_;
  uint32_t failures_ = 0;
};

template <typename To, typename From>
To ConvertRow(From& row, uint64_t expire_time_ms) {
  return {std::move(row.key),  std::move(row.value), row.version,
          row.created_version, expire_time_ms,       static_cast<decltype(To::type)>(row.type),
          row.is_leased};
}

sharding::SlotRange SlotRangeInSnapshot(const Snapshot& snapshot, sharding::Slot slot) {
  return *std::ranges::lower_bound(snapshot.slot_ranges, slot, {}, &sharding::SlotRange::last);
}

// Merges one page from the views. Its shards are those of the snapshot, whatever has split since.
// Lives in a shared_ptr, which the requests under way share.
class SnapshotPage final : public std::enable_shared_from_this<SnapshotPage>, private SlotFanOut {
 public:
  SnapshotPage(node::Node& node, const Clock& clock, AnswerBudget& budget,
               node::ReadRequest request, SnapshotUse use, SnapshotPageDone done)
      : node_(node),
        clock_(clock),
        account_(budget),
        context_(std::move(request.context)),
        keyspace_(request.read.keyspace),
        page_(std::get<kv::ScanPage>(std::move(request.read.operation))),
        use_(std::move(use)),
        done_(std::move(done)),
        merge_({page_.from, page_.to, page_.reverse}, page_.count_only, limits()) {}

  void Start() {
    if (!opens_) return ReadViews();
    kv::OpenSnapshot open{std::move(use_.ranges)};
    if (open.ranges.empty()) open.ranges = {{page_.from, page_.to}};
    node_.Read({.context = context_, .read = {.keyspace = keyspace_, .operation = std::move(open)}},
               [self = shared_from_this()](node::ReadReply reply) {
                 if (!reply.error.ok()) return self->OnDone(reply.error);
                 auto opened = kv::OpenSnapshotResult::From(std::move(reply.result));
                 self->use_.snapshot = {opened.view, std::move(opened.shards)};
                 self->ReadViews();
               });
  }

 private:
  sharding::PageLimits limits() const { return {page_.max_rows, page_.max_bytes}; }

  void ReadViews() {
    for (const sharding::SlotRange& slot_range : use_.snapshot.slot_ranges) LearnShard(slot_range);
    Run();
  }

  // A range with a hash tag needs one shard, but the others would drop a view that is not in use.
  std::vector<sharding::SlotRange> MissingSlots() override {
    if (std::exchange(is_first_round_, false) && use_.has_more_ranges)
      return {sharding::SlotRange()};
    return merge_.Missing();
  }

  void Send(std::vector<sharding::SlotRange> slot_ranges) override {
    const sharding::PageLimits share = sharding::ShareOf(limits(), slot_ranges.size());
    const auto range = std::make_shared<const sharding::ScanBounds>(merge_.range());
    for (const sharding::SlotRange& slots : slot_ranges) {
      kv::ScanPage page{.from = range->from,
                        .to = range->to,
                        .max_rows = static_cast<uint32_t>(share.rows),
                        .max_bytes = share.bytes,
                        .reverse = page_.reverse,
                        .keys_only = page_.keys_only,
                        .count_only = page_.count_only,
                        .slots = SlotRangeInSnapshot(use_.snapshot, slots.first)};
      const sharding::SlotRange shard = *page.slots;
      node_.Read({.context = context_,
                  .level = node::ReadLevel::kStale,
                  .read = {.keyspace = keyspace_,
                           .operation = kv::ScanView{use_.snapshot.view, std::move(page)}}},
                 [self = shared_from_this(), shard, slots, range](node::ReadReply reply) {
                   if (reply.error.ok() && self->is_running()) {
                     reply.error = self->Admit(shard, reply.result);
                     if (reply.error.ok()) self->Take(slots, *range, reply);
                   }
                   self->OnAnswered(reply.error);
                 });
    }
  }

  node::Error Admit(const sharding::SlotRange& shard, const kv::ReadResult& page) {
    if (page.slot_range != shard) {
      return node::InvalidRequest(absl::InvalidArgumentError("the page token is malformed"));
    }
    // Refusing a page this small would save nothing.
    constexpr size_t kSmallPage = 256;
    size_t bytes = 0;
    for (const std::optional<kv::Row>& row : page.rows)
      bytes += row->key.size() + row->value.size();
    if (bytes > std::max(kSmallPage, account_.room())) {
      return node::Overloaded("too many bytes of answers wait to be read");
    }
    account_.Take(bytes);
    return {};
  }

  void Take(const sharding::SlotRange& slots, const sharding::ScanBounds& range,
            node::ReadReply& reply) {
    kv::ReadResult& result = reply.result;
    sharding::ScanMerge::ShardPage page{.slot_range = *result.slot_range,
                                        .count = result.count,
                                        .resume_key = std::move(result.resume_key)};
    page.rows.reserve(result.rows.size());
    for (std::optional<kv::Row>& row : result.rows) {
      page.rows.push_back(ConvertRow<sharding::ScanRow>(*row, row->expire_unix_ms));
    }
    merge_.Take(slots, range, std::move(page));
    account_.Release(account_.held() - merge_.held_bytes());
    milestones_ = reply.milestones;
  }

  void OnDone(const node::Error& error) override {
    node::ReadReply reply{.error = error, .milestones = milestones_};
    if (error.ok()) {
      sharding::ScanMerge::Page merged = merge_.Merge();
      reply.result.rows.reserve(merged.rows.size());
      for (sharding::ScanRow& row : merged.rows) {
        reply.result.rows.emplace_back(ConvertRow<kv::Row>(row, row.expire_time_ms));
      }
      reply.result.count = merged.count;
      reply.result.resume_key = std::move(merged.resume_key);
      reply.result.covered_slots = use_.snapshot.slot_ranges;
    }
    account_.Release(account_.held());
    const bool is_last =
        !reply.result.resume_key.has_value() && !use_.has_more_ranges && !use_.caller_closes;
    const bool is_sent = done_(std::move(reply), use_.snapshot.view);
    // After a failure, a caller with a token may try again.
    if (is_sent ? is_last : opens_) DropSnapshot(node_, clock_, use_.snapshot);
  }

  node::Node& node_;
  const Clock& clock_;
  AnswerAccount account_;  // for the pages of the shards, until they are merged
  const node::RequestContext context_;
  const uint32_t keyspace_;
  const kv::ScanPage page_;
  SnapshotUse use_;
  const bool opens_ = use_.snapshot.view == 0;
  SnapshotPageDone done_;
  sharding::ScanMerge merge_;
  bool is_first_round_ = true;
  node::Milestones milestones_;  // of the last answer
};

}  // namespace

void GetAtOneMoment(node::Node& node, Executor& executor, const Clock& clock,
                    node::ReadRequest request, node::ReadDone done) {
  request.target = {};
  std::vector<std::string>& keys = std::get<kv::BatchGet>(request.read.operation).keys;
  // The keys of one slot come from one view anyway. Only a deliberate fault makes the read stale.
  if (keys.empty() || kv::SlotOf(request.read).has_value() ||
      request.level == node::ReadLevel::kStale) {
    return node.Read(std::move(request), std::move(done));
  }
  kv::BeginTxn begin;
  for (std::string& key : keys) begin.body.operations.emplace_back(kv::ReadKey{std::move(key)});
  node::WriteRequest write{
      .context = std::move(request.context),
      .command = MakeBytes(
          kv::EncodeCommand({.keyspace = request.read.keyspace, .operation = std::move(begin)}))};
  std::make_shared<ReadOnlyTxn>(node, executor, clock, std::move(write), std::move(done))->Try();
}

void ReadSnapshotPage(node::Node& node, const Clock& clock, AnswerBudget& budget,
                      node::ReadRequest request, SnapshotUse use, SnapshotPageDone done) {
  std::make_shared<SnapshotPage>(node, clock, budget, std::move(request), std::move(use),
                                 std::move(done))
      ->Start();
}

void RedirectToView(const Snapshot& snapshot, node::ReadRequest& request) {
  const sharding::Slot slot = sharding::SlotOf(kv::RoutingKeyOf(request.read));
  request.target = {};
  request.level = node::ReadLevel::kStale;
  request.read.operation =
      kv::ScanView{.view = snapshot.view,
                   .page = {.slots = SlotRangeInSnapshot(snapshot, slot)},
                   .call = std::get<kv::redis::ReadCall>(std::move(request.read.operation))};
}

void DropSnapshot(node::Node& node, const Clock& clock, const Snapshot& snapshot, Task done) {
  FLOTILLA_LIMIT(Duration, kDropLimit, 2s, 500ms);
  struct Drops {
    size_t unanswered;
    Task done;
  };
  const auto drops = std::make_shared<Drops>(Drops{snapshot.slot_ranges.size(), std::move(done)});
  for (const sharding::SlotRange& slot_range : snapshot.slot_ranges) {
    const kv::Command drop{.operation = kv::DropView{slot_range.first, snapshot.view}};
    node.Write({.context = node::NodeRequestUntil(clock.Now() + kDropLimit),
                .command = MakeBytes(kv::EncodeCommand(drop))},
               [drops](const node::WriteReply&) {
                 if (--drops->unanswered == 0 && drops->done != nullptr) drops->done();
               });
  }
}

// Shards never merge, but this node may not have heard of the latest splits.
node::Error CheckShardCount(const node::Node& node, const Snapshot& snapshot) {
  FLOTILLA_LIMIT(size_t, kFewShards, 64, 16);
  const size_t shards = snapshot.slot_ranges.size();
  if (shards <= kFewShards || shards <= 2 * node.ShardMap().size()) return {};
  return node::NotReady("it knows fewer shards than the page token names");
}

}  // namespace flotilla::server
