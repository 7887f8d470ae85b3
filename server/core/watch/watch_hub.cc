#include "server/core/watch/watch_hub.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "flotilla/v1/watch.pb.h"
#include "kv/commands/validator.h"
#include "node/api/errors.h"
#include "server/core/watch/range_watch.h"
#include "server/core/watch/watch_context.h"

namespace flotilla::server {

namespace {

absl::Status CheckWatchRequest(const v1::WatchRequest& request, const kv::Limits& limits) {
  kv::Validator check(limits);
  if (request.key().empty()) {
    check.Range(request.start_key(), request.end_key());
    check.Require(request.end_key().empty() || request.start_key() != request.end_key(),
                  "the range is empty: its end is not part of it");
  } else {
    check.Key(request.key());
    check.Require(request.start_key().empty() && request.end_key().empty(),
                  "a watch names either a key or a range");
  }
  const uint32_t interval_ms = request.progress_interval_ms();
  check.Require(interval_ms == 0 || (interval_ms >= 100 && interval_ms <= 60'000),
                "the progress interval must be from 100 to 60,000 milliseconds");
  return check.Finish();
}

// Returns the refusal, or sets the positions from which the watch resumes.
node::Error ResumeFrom(const std::string& bytes, WatchContext& context, RangeWatch::Start& start) {
  absl::StatusOr<WatchCursor> cursor = start.range.DecodeCursor(bytes);
  if (!cursor.ok()) return node::InvalidRequest(cursor.status());
  if (context.gateway.cluster().is_none()) return node::NotReady("it has not joined a cluster");
  if (cursor->cluster != context.gateway.cluster()) {
    return node::Compacted(
        "the cursor is from another cluster, or from before a restore or a recovery");
  }
  // Each position costs memory, and a real cursor has at most one for each shard.
  if (cursor->positions.size() > 2 * context.feeds.KnownShardCount() + 16) {
    return node::NotReady("the cursor names more shards than this node knows");
  }
  start.positions = std::move(cursor->positions);
  return {};
}

}  // namespace

WatchHub::WatchHub(node::Node& node, Gateway& gateway, MetricsRegistry& metrics,
                   const Options& options)
    : context_(new WatchContext{
          node, gateway, options, metrics.AddGauge("flotilla_watches", "Open watches."),
          metrics.AddCounter("flotilla_watch_events_total", "Events sent to watches."),
          metrics.AddCounter("flotilla_watch_compacted_total",
                             "Watches that ended because their history was gone.")}) {}

WatchHub::~WatchHub() = default;

void WatchHub::Stop() {
  for (FeedReader* const reader : context_->index.ReadersOf(sharding::SlotRange())) {
    reader->Fail(node::ShuttingDown());
  }
}

const OpenWatches& WatchHub::open_watches() const { return context_->open; }

void WatchHub::AfterDueWork(Task task) { context_->steps.Post(std::move(task)); }

std::unique_ptr<Watch> WatchHub::Open(const v1::WatchRequest& request,
                                      std::shared_ptr<AuthContext> auth,
                                      Watch::MayRespond may_respond, Watch::Growth growth) {
  RangeWatch::Start start{
      .range = {"", ""}, .auth = std::move(auth), .may_respond = std::move(may_respond)};
  start.growth = growth;
  const UsageByUser& usage = context_->open.usage();
  if (const absl::Status valid = CheckWatchRequest(request, *context_->options.limits);
      !valid.ok()) {
    start.refusal = node::InvalidRequest(valid);
  } else if (!usage.HasRoom(start.auth->user(),
                            {context_->options.max_watches, Usage::kUnlimited})) {
    start.refusal = node::QuotaExceeded(absl::StrCat("this node has reached its limit of ",
                                                     context_->options.max_watches, " watches"));
  } else if (!usage.HasRoom(start.auth->user(), {Usage::kUnlimited, OpenWatches::kMaxBytes})) {
    start.refusal = node::QuotaExceeded(absl::StrCat("this node has reached its limit of ",
                                                     OpenWatches::kMaxBytes >> 20,
                                                     " MiB for the keys and prefixes of watches"));
  } else {
    start.range = request.key().empty() ? WatchedRange(request.start_key(), request.end_key())
                                        : WatchedRange(request.key(), request.key() + '\0');
    start.lists = request.initial_state() && request.cursor().empty();
    if (request.progress_interval_ms() != 0) {
      start.progress_interval = std::chrono::milliseconds(request.progress_interval_ms());
    }
    if (!request.cursor().empty()) start.refusal = ResumeFrom(request.cursor(), *context_, start);
  }
  return std::make_unique<RangeWatch>(*context_, std::move(start));
}

}  // namespace flotilla::server
