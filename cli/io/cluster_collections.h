// Reads collections from a running cluster, for export and copy.
#ifndef FLOTILLA_CLI_IO_CLUSTER_COLLECTIONS_H_
#define FLOTILLA_CLI_IO_CLUSTER_COLLECTIONS_H_

#include <cstdint>
#include <string>

#include "backup/collection_reader.h"
#include "backup/key_writer.h"
#include "flotilla/kv_client.h"

namespace flotilla::cli {

struct CollectionStart {
  backup::CollectionPage page;  // all of a small collection
  uint64_t expire_time_ms = 0;
};

// Requests the TTL and the first page of a collection. kNotFound or kAborted: the key has been
// deleted or replaced since `entry` was read.
backup::Pending<CollectionStart> PeekCollection(KvClient& client, const Entry& entry,
                                                const RedisOptions& options);

// Visits all elements, as CollectionReader::ReadRest does. A list is read as it was at one moment.
absl::Status ReadCollection(KvClient& client, const std::string& key, kv::ValueType type,
                            RedisOptions options, const backup::ElementVisitor& visit);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_IO_CLUSTER_COLLECTIONS_H_
