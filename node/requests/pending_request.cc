#include "node/requests/pending_request.h"

#include <utility>

#include "base/check.h"
#include "node/requests/retry_queue.h"

namespace flotilla::node {

namespace {

template <typename Pending, typename Reply>
void AnswerOrKeep(Pending& pending, Reply reply) {
  FLOTILLA_CHECK(!pending.answered());
  RetryQueue* const queue = pending.retry.queue;
  // A request that is kept for another try waits anew.
  reply.milestones = std::exchange(pending.milestones, {});
  reply.milestones.shard = pending.shard;
  if (queue != nullptr && !reply.error.ok() && queue->Take(pending, reply.error)) return;
  pending.permit.Release();
  std::exchange(pending.done, nullptr)(std::move(reply));
}

}  // namespace

void PendingWrite::Answer(WriteReply reply) { AnswerOrKeep(*this, std::move(reply)); }

void PendingRead::Answer(ReadReply reply) { AnswerOrKeep(*this, std::move(reply)); }

}  // namespace flotilla::node
