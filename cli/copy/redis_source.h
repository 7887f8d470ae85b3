// Reads a Redis server or cluster. It learns of changes through CLIENT TRACKING, which belongs to
// its own connection and so needs no change to the server's configuration.
#ifndef FLOTILLA_CLI_COPY_REDIS_SOURCE_H_
#define FLOTILLA_CLI_COPY_REDIS_SOURCE_H_

#include <memory>

#include "cli/copy/source_url.h"
#include "cli/copy/store.h"

namespace flotilla::cli::copy {

// Connects on first use. The clock outlives the source.
std::unique_ptr<Source> MakeRedisSource(SourceOptions options, const Clock& clock);

}  // namespace flotilla::cli::copy

#endif  // FLOTILLA_CLI_COPY_REDIS_SOURCE_H_
