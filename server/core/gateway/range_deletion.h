// Deletes one page of a range in all shards, for callers that name no shard.
#ifndef FLOTILLA_SERVER_CORE_GATEWAY_RANGE_DELETION_H_
#define FLOTILLA_SERVER_CORE_GATEWAY_RANGE_DELETION_H_

#include "node/api/request.h"
#include "node/node.h"

namespace flotilla::server {

// Takes the place of Node::Write for a kv::DeleteRange, on the node's executor. Each shard deletes
// its share of the page atomically, and the next page begins at the lowest key where one of them
// stopped. An error has the outcome kNotApplied only if no shard can have deleted a key.
//
// A request goes to the node as it is if it names a shard or a session, or has no bound at all.
void DeleteRangePage(node::Node& node, node::WriteRequest request, node::WriteDone done);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GATEWAY_RANGE_DELETION_H_
