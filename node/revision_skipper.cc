#include "node/revision_skipper.h"

#include <algorithm>

#include "base/bytes.h"
#include "base/check.h"
#include "base/limit.h"
#include "kv/cluster_version.h"
#include "kv/command.h"

namespace flotilla::node {

namespace {

// The command is safe to repeat. This is both its timeout and the pause after a failure.
FLOTILLA_LIMIT(Duration, kSkipRetryInterval, 1s, 500ms);

}  // namespace

// No revision exceeds the current time in microseconds since 1970, so that time is a bound even if
// the replica could not be opened. If the clock is behind, the margin covers the writes that the
// replica has not applied. A large margin would put revisions ahead of the time, and a later
// restore would then give out lower ones.
uint64_t RevisionSkipper::RevisionBeyond(uint64_t applied, WallTime now) {
  return std::max(applied + (uint64_t{1} << 24), kv::UnixMillis(now) * 1000);
}

void RevisionSkipper::Add(sharding::SlotRange slots, uint64_t revision) {
  jobs_.push_back({.slots = slots, .revision = revision, .due_at = context_.env.clock.Now()});
}

void RevisionSkipper::Tick() {
  if (context_.node.cluster_version < kv::SkipRevisions::kTags[0].since) return;
  const MonoTime now = context_.env.clock.Now();
  for (auto next = jobs_.begin(); next != jobs_.end();) {
    // The reply may come at once, and erase the job.
    const auto job = next++;
    if (now < job->due_at) continue;
    job->due_at = MonoTime::max();
    const kv::SkipRevisions skip{.revision = job->revision, .slot = job->slots.first};
    context_.host.Write(
        {.context = NodeRequestUntil(now + kSkipRetryInterval),
         .target = {},
         .command = MakeBytes(kv::EncodeCommand({.operation = skip}))},
        lifetime_.Guard([this, job](const WriteReply& reply) { OnReply(job, reply); }));
  }
}

void RevisionSkipper::OnReply(Jobs::iterator job, const WriteReply& reply) {
  job->due_at = context_.env.clock.Now();
  if (!reply.error.ok() || !reply.result.slot_range.has_value()) {
    job->due_at += kSkipRetryInterval;
    return;
  }
  const sharding::SlotRange& done = *reply.result.slot_range;
  FLOTILLA_CHECK(done.Contains(job->slots.first));
  if (done.last < job->slots.last) {
    job->slots.first.value = done.last.value + 1;
  } else {
    jobs_.erase(job);
  }
}

}  // namespace flotilla::node
