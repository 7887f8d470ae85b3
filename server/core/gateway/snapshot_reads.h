// Serves the reads that see all shards at one moment (decision 39). The gateway keeps nothing
// between two pages, so any node can serve the next one. Call these on the node's executor.
#ifndef FLOTILLA_SERVER_CORE_GATEWAY_SNAPSHOT_READS_H_
#define FLOTILLA_SERVER_CORE_GATEWAY_SNAPSHOT_READS_H_

#include <cstdint>

#include "absl/functional/any_invocable.h"
#include "base/clock.h"
#include "base/executor.h"
#include "node/api/request.h"
#include "node/node.h"
#include "server/core/codec/client_operation.h"
#include "server/core/gateway/answer_budget.h"

namespace flotilla::server {

// Takes the place of Node::Read for a kv::BatchGet. Keys of several slots are read by a
// transaction, whose conflicts are retried until the request's deadline.
void GetAtOneMoment(node::Node& node, Executor& executor, const Clock& clock,
                    node::ReadRequest request, node::ReadDone done);

// Gets the page, whose result has the snapshot's `covered_slots`, and the number of the view.
// Returns whether the caller is sent that page.
using SnapshotPageDone = absl::AnyInvocable<bool(node::ReadReply reply, uint64_t view)>;

// Takes the place of Node::Read for a kv::ScanPage, and opens the snapshot first if `use` has none.
// The snapshot ends with its last page unless `use` keeps it, and if its first page fails.
void ReadSnapshotPage(node::Node& node, const Clock& clock, AnswerBudget& budget,
                      node::ReadRequest request, SnapshotUse use, SnapshotPageDone done);

// Turns a request with a kv::redis::ReadCall into one that runs the call on the snapshot.
void RedirectToView(const Snapshot& snapshot, node::ReadRequest& request);

// Has every shard give up its view. `done` may be null. It gets no error, because a shard that
// misses the request drops the view after a minute.
void DropSnapshot(node::Node& node, const Clock& clock, const Snapshot& snapshot,
                  Task done = nullptr);

// Returns the refusal if a page token names far more shards than the node knows. Each costs a
// request, and the caller has chosen their number.
node::Error CheckShardCount(const node::Node& node, const Snapshot& snapshot);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GATEWAY_SNAPSHOT_READS_H_
