// The operations of SnapshotService. Their requests are those of Scan and BatchGet, and decode to
// the same reads, which the gateway then serves from a snapshot
// (server/core/gateway/snapshot_reads.h).
#ifndef FLOTILLA_SERVER_CORE_CODEC_SNAPSHOT_READ_CODEC_H_
#define FLOTILLA_SERVER_CORE_CODEC_SNAPSHOT_READ_CODEC_H_

#include <memory>

#include "absl/status/statusor.h"
#include "kv/read.h"
#include "server/core/codec/client_operation.h"

namespace flotilla::v1 {
class BatchGetRequest;
class PipelineResult;
class RedisReadRequest;
class ScanRequest;
}  // namespace flotilla::v1

namespace flotilla::server {

// These refuse what a snapshot cannot serve. The first takes the snapshot out of the page token,
// and leaves the token of a plain scan. The second returns null, because named keys need no view.
absl::StatusOr<std::shared_ptr<SnapshotUse>> TakeSnapshotUse(OperationKind kind,
                                                             v1::ScanRequest& request);
absl::StatusOr<std::shared_ptr<SnapshotUse>> TakeSnapshotUse(OperationKind kind,
                                                             const v1::BatchGetRequest& request);
// Returns null if the request names no snapshot.
absl::StatusOr<std::shared_ptr<SnapshotUse>> TakeSnapshotUse(OperationKind kind,
                                                             const v1::RedisReadRequest& request);

// Returns false, and sets nothing, for the answer to any other operation.
bool EncodeSnapshotResponse(const AnswerContext& answer, kv::ReadResult& result,
                            v1::PipelineResult* out);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_CODEC_SNAPSHOT_READ_CODEC_H_
