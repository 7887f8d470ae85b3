#include "node/txn/snapshot_opener.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "node/api/errors.h"

namespace flotilla::node {

namespace {

constexpr Duration kSnapshotStepLimit = std::chrono::seconds(1);
constexpr int kRestPerHold = 9;
constexpr Duration kRestAfterFailure = std::chrono::milliseconds(50);
// Writers look at each range of a hold, and each reader takes one of a replica's views.
constexpr size_t kMaxReadersPerAttempt = 16;

}  // namespace

void SnapshotOpener::Add(PendingRead read) {
  readers_.push_back({std::move(read)});
  BeginAttemptIfDue();
}

void SnapshotOpener::BeginAttemptIfDue() {
  if (attempt_.has_value() || is_resting_ || readers_.empty()) return;
  attempt_ = Attempt{};
  Probe();
}

bool SnapshotOpener::CountReply(const Error& error, bool has_succeeded) {
  if (!error.ok() || !has_succeeded) {
    attempt_->has_failed = true;
    last_failure_ =
        error.ok() ? "a shard has split, changed its leader or been slow" : error.message;
  }
  return --attempt_->awaited == 0;
}

// One shard without a leader must not make the writers of all others pause.
void SnapshotOpener::Probe() {
  const std::vector<sharding::Arc> shards = context_.router.DivideByShard(attempt_->unprobed);
  attempt_->awaited = shards.size();
  const auto on_reply = [this](const ReadReply& reply) {
    if (const std::optional<sharding::Arc>& arc = reply.result.arc; arc.has_value()) {
      RemoveSlots(attempt_->unprobed, *arc);
      attempt_->shards.push_back({*arc});
    }
    if (!CountReply(reply.error, reply.result.arc.has_value())) return;
    if (attempt_->has_failed || readers_.empty()) return EndAttempt();
    attempt_->unprobed.empty() ? Hold() : Probe();
  };
  for (const sharding::Arc& shard : shards) {
    context_.SendRead(kv::GetTxn{{.home = shard.first}}, context_.Now() + kSnapshotStepLimit,
                      lifetime_.Guard(on_reply));
  }
}

std::vector<kv::KeySpan> SnapshotOpener::AdmitReaders() {
  std::vector<kv::KeySpan> ranges;
  for (Reader& reader : readers_) {
    if (attempt_->views.size() == kMaxReadersPerAttempt) break;
    reader.view = attempt_->views.emplace_back(random_.Next() | 1);
    for (const kv::KeySpan& range :
         std::get<kv::OpenSnapshot>(reader.read.request.read.operation).ranges) {
      if (std::ranges::find(ranges, range) == ranges.end()) ranges.push_back(range);
    }
  }
  return ranges;
}

void SnapshotOpener::Hold() {
  const std::vector<kv::KeySpan> ranges = AdmitReaders();
  std::ranges::sort(attempt_->shards, {}, [](const HeldShard& shard) { return shard.arc.first; });
  attempt_->held_since = context_.Now();
  const size_t count = attempt_->awaited = attempt_->shards.size();
  for (size_t i = 0; i < count; ++i) {
    const auto on_reply = [this, i](const WriteReply& reply) {
      HeldShard& shard = attempt_->shards[i];
      shard.hold_index = reply.result.version;
      // After a split since the probe, some slots would have no hold.
      if (CountReply(reply.error, reply.result.arc == shard.arc)) Release();
    };
    context_.SendStep(kv::HoldRanges{attempt_->shards[i].arc.first, ranges},
                      context_.Now() + kSnapshotStepLimit, lifetime_.Guard(on_reply));
  }
}

// All holds are in force at this moment, if each shard later confirms that its own has lasted.
void SnapshotOpener::Release() {
  if (attempt_->has_failed) attempt_->views.clear();
  std::vector<kv::ReleaseHold> releases;
  for (const auto& [arc, hold_index] : attempt_->shards) {
    if (hold_index != 0) releases.push_back({arc.first, hold_index, attempt_->views});
  }
  attempt_->awaited = releases.size();
  if (releases.empty()) return EndAttempt();
  const auto on_reply = [this](const WriteReply& reply) {
    if (CountReply(reply.error, reply.result.conditions_held || attempt_->has_failed)) EndAttempt();
  };
  for (kv::ReleaseHold& release : releases) {
    context_.SendStep(std::move(release), context_.Now() + kSnapshotStepLimit,
                      lifetime_.Guard(on_reply));
  }
}

void SnapshotOpener::EndAttempt() {
  Attempt attempt = *std::exchange(attempt_, std::nullopt);
  const MonoTime now = context_.Now();
  const Duration held = now - attempt.held_since.value_or(now);
  if (attempt.held_since.has_value()) context_.metrics.snapshot_read_hold.Observe(held);
  if (attempt.has_failed) context_.metrics.snapshot_read_retries.Add();
  // A hold that gets no answer has ended by itself long before the step does.
  Duration rest = kRestPerHold * std::min<Duration>(held, std::chrono::milliseconds(300));
  if (attempt.has_failed) rest = std::max(rest, kRestAfterFailure);
  is_resting_ = true;
  context_.env.executor.PostAt(now + rest, lifetime_.Guard([this] {
    is_resting_ = false;
    BeginAttemptIfDue();
  }));

  kv::ReadResult result;
  for (const HeldShard& shard : attempt.shards) result.view_arcs.push_back(shard.arc);
  for (Reader& reader : readers_) {
    if (attempt.has_failed) reader.view = 0;
  }
  while (!readers_.empty() && readers_.front().view != 0) {
    Reader reader = std::move(readers_.front());
    readers_.pop_front();
    std::erase(attempt.views, reader.view);
    result.count = reader.view;
    context_.metrics.snapshot_reads.Add();
    reader.read.Answer({.error = {}, .result = result});
  }
  // Nobody will read the remaining views.
  for (const uint64_t view : attempt.views) {
    for (const HeldShard& shard : attempt.shards) {
      context_.SendStep(kv::DropView{shard.arc.first, view}, now + kSnapshotStepLimit,
                        [](const WriteReply&) {});
    }
  }
  if (!attempt.has_failed) last_failure_.clear();
}

void SnapshotOpener::Tick() {
  const MonoTime now = context_.Now();
  std::list<Reader> expired;
  for (auto next = readers_.begin(); next != readers_.end();) {
    const auto reader = next++;
    if (reader->read.request.context.deadline <= now)
      expired.splice(expired.end(), readers_, reader);
  }
  for (Reader& reader : expired) {
    const std::string why = last_failure_.empty() ? "other snapshot reads came first"
                                                  : "no snapshot could be taken: " + last_failure_;
    reader.read.Answer({.error = DeadlineExceeded(Outcome::kNotApplied, why)});
  }
}

void SnapshotOpener::Fail(const Error& error) {
  for (Reader& reader : std::exchange(readers_, {})) reader.read.Answer({.error = error});
}

}  // namespace flotilla::node
