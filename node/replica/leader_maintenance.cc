#include "node/replica/leader_maintenance.h"

#include <algorithm>
#include <utility>

#include "kv/metadata/metadata.h"
#include "kv/typed_results.h"

namespace flotilla::node {

void LeaderMaintenance::ProposeWhenDue(Occasion occasion) {
  if (!shared_.IsLeader()) return;
  for (Job& job : jobs_) {
    if ((job.occasions & occasion) == 0 || job.is_running) continue;
    std::optional<kv::Operation> operation = (this->*job.next)();
    if (!operation.has_value()) continue;
    job.is_running = true;
    const auto on_reply = [this, &job](const WriteReply& reply) {
      job.is_running = false;
      if (job.on_reply != nullptr) (this->*job.on_reply)(reply);
    };
    requests_.writes().RunCommand(*std::move(operation), shared_.Alive(on_reply));
  }
}

std::optional<kv::Operation> LeaderMaintenance::NextReap() {
  const kv::ExpiryState& expiry = shared_.applied.expiry;
  std::optional<MonoTime> due = reap_pace_.earliest();
  if (!shared_.AwaitsFirstTick()) due = requests_.writes().clock().NextReapAt(expiry, *due);
  for (const std::optional<MonoTime>& other :
       {reap_pace_.NextSearchAt(expiry),
        reap_pace_.NextRemovalAt(shared_.applied, shared_.fields_written)}) {
    if (other.has_value() && !shared_.space.HoldsManyTombstones())
      due = std::min(due.value_or(*other), *other);
  }
  if (!due.has_value()) return std::nullopt;
  const MonoTime now = shared_.Now();
  if (*due <= now) return reap_pace_.BeginPage(now, shared_.applied, shared_.fields_written);
  if (*due < now + context_.options.tick) {
    context_.env.executor.Cancel(reap_timer_);
    reap_timer_ =
        context_.env.executor.PostAt(*due, shared_.Alive([this] { shared_.RequestTurn(); }));
  }
  return std::nullopt;
}

std::optional<kv::Operation> LeaderMaintenance::NextTrim() {
  return history_pace_.BeginPage(shared_.applied, context_.options, shared_.Now(),
                                 context_.space.is_low());
}

void LeaderMaintenance::OnTrimmed(const WriteReply& reply) {
  history_pace_.EndPage(reply.error.ok() && !kv::TrimHistoryResult::From(reply.result).is_done);
}

// The sweep pauses while another split is being prepared: those deletes would have to be flushed at
// the split, when everything waits.
std::optional<kv::Operation> LeaderMaintenance::NextSweep() {
  if (!shared_.applied.sweep_from.has_value() || splitter_.is_preparing()) return std::nullopt;
  if (!sweep_pace_.IsDue(shared_.Now()) || shared_.space.HoldsManyTombstones()) return std::nullopt;
  return kv::SweepShard{.rows = sweep_pace_.rows()};
}

void LeaderMaintenance::OnSwept(const WriteReply& reply) {
  if (!reply.error.ok()) return;
  sweep_pace_.OnApplied(shared_.apply_started, shared_.Now(), requests_.per_second());
}

std::optional<kv::Operation> LeaderMaintenance::NextRaise() {
  // The limits of clients do not apply to the metadata shard.
  if (shared_.shard == kv::kMetadataShard || !shared_.phase.is_running()) return std::nullopt;
  const sharding::ClusterSettings& settings = context_.node.settings;
  const kv::RaiseLimits raise{settings.max_key_bytes, settings.max_value_bytes,
                              settings.max_command_bytes};
  if (raise.AppliedTo(shared_.applied.limits) == shared_.applied.limits) return std::nullopt;
  return raise;
}

}  // namespace flotilla::node
