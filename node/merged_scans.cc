#include "node/merged_scans.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/limit.h"
#include "kv/shared_scan.h"
#include "node/api/errors.h"
#include "node/merged_page.h"
#include "node/replica/replica.h"
#include "sharding/slot_cover.h"

namespace flotilla::node {

namespace {

FLOTILLA_LIMIT(Duration, kPatienceWithShard, 500ms, 5ms);
// Each scan holds a part of a page from every shard.
FLOTILLA_LIMIT(size_t, kScansPerRead, 64, 1);

}  // namespace

struct MergedScans::Scan {
  explicit Scan(PendingRead pending) : read(std::move(pending)) {}

  PendingRead read;
  const kv::ScanPage& whole = std::get<kv::ScanPage>(read.request.read.operation);
  MergedPage page{whole};
  std::shared_ptr<kv::SharedScan> of_shard;  // what each shard is asked for
  size_t awaited = 0;
  size_t bytes = 0;
  bool has_asked_again = false;
};

bool MergedScans::Takes(const ReadRequest& request) const {
  const auto* const page = std::get_if<kv::ScanPage>(&request.read.operation);
  return page != nullptr && !page->merge_slots.empty() && !page->count_only &&
         page->shard_version == 0 && request.read.keyspace == 0 &&
         request.level == ReadLevel::kLinearizable &&
         kv::Validate(request.read, context_.options.limits).ok();
}

void MergedScans::Add(PendingRead read) {
  if (waiting_.empty()) context_.env.executor.Post(lifetime_.Guard([this] { StartWaiting(); }));
  waiting_.push_back(std::make_shared<Scan>(std::move(read)));
  if (waiting_.size() >= kScansPerRead) StartWaiting();
}

void MergedScans::StartWaiting() {
  const Scans scans = std::exchange(waiting_, {});
  const auto is_wanted = [&scans](const sharding::SlotRange& slots) {
    return std::ranges::any_of(
        scans, [&](const auto& scan) { return AnyContains(scan->whole.merge_slots, slots); });
  };
  std::vector<Replica*> replicas = locator_.ReadableReplicas(is_wanted);
  if (replicas.size() == 1) replicas.clear();
  size_t widest = 0;
  for (const Replica* const replica : replicas) {
    widest = std::max<size_t>(widest, replica->descriptor().slot_range.size());
  }
  for (const std::shared_ptr<Scan>& scan : scans) {
    scan->of_shard = std::make_shared<kv::SharedScan>(MergedPage::PartFor(scan->whole, widest));
    ++scan->awaited;  // a replica may answer at once
  }
  for (Replica* const replica : replicas) {
    Scans own = scans;
    std::erase_if(own, [replica](const auto& scan) {
      return !AnyContains(scan->whole.merge_slots, replica->descriptor().slot_range);
    });
    Ask(*replica, std::move(own));
  }
  for (const std::shared_ptr<Scan>& scan : scans) {
    if (--scan->awaited == 0) Finish(scan);
  }
}

void MergedScans::Ask(Replica& replica, Scans scans) {
  PendingRead read;
  ReadRequest& request = read.request;
  // The router has checked each caller's permissions.
  request.context.principal = scans.front()->read.request.context.principal;
  request.context.deadline = context_.env.clock.Now() + kPatienceWithShard;
  request.target.shard = replica.shard();
  request.read.operation = kv::ScanPage();
  request.read.pages.reserve(scans.size());
  for (const std::shared_ptr<Scan>& scan : scans) {
    ++scan->awaited;
    request.read.pages.push_back(scan->of_shard);
    request.context.deadline =
        std::min(request.context.deadline, scan->read.request.context.deadline);
  }
  read.done = [this, shard = replica.shard(), scans = std::move(scans)](ReadReply reply) {
    OnPages(shard, scans, reply);
  };
  replica.requests().Read(std::move(read));
}

void MergedScans::OnPages(ShardId shard, const Scans& scans, ReadReply& reply) {
  kv::ReadResult& result = reply.result;
  size_t first_row = 0;
  for (size_t i = 0; i < scans.size(); ++i) {
    Scan& scan = *scans[i];
    if (i < result.parts.size()) {
      kv::PagePart& part = result.parts[i];
      const auto rows = std::span(result.rows).subspan(first_row, part.rows);
      first_row += part.rows;
      if (!part.is_locked && held_bytes_ < context_.options.max_pending_bytes / 4) {
        const size_t bytes =
            scan.page.Add(shard, result.slot_range.value(), rows, std::move(part.resume_key));
        scan.bytes += bytes;
        held_bytes_ += bytes;
        scan.read.milestones = reply.milestones;
      }
    }
    if (--scan.awaited == 0) Finish(scans[i]);
  }
}

void MergedScans::Finish(const std::shared_ptr<Scan>& scan) {
  // A stopping node drops its replicas after it has failed their reads once.
  const bool is_serving = context_.node.phase == NodePhase::kServing;
  if (is_serving && !std::exchange(scan->has_asked_again, true)) {
    const std::optional<ShardId> shard = scan->page.RemoveShortPart();
    if (Replica* const replica = shard ? locator_.ReplicaFor({.shard = *shard}, "") : nullptr;
        replica != nullptr && replica->HasLeader()) {
      scan->of_shard =
          std::make_shared<kv::SharedScan>(MergedPage::PartFor(scan->whole, sharding::kSlotCount));
      return Ask(*replica, {scan});
    }
  }
  held_bytes_ -= scan->bytes;
  if (!scan->page.empty()) return scan->read.Answer({.result = std::move(scan->page).Finish()});
  if (!is_serving) return scan->read.Answer({.error = ShuttingDown()});
  read_one_shard_(std::move(scan->read));
}

}  // namespace flotilla::node
