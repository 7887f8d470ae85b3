// Reads another Flotilla cluster, and follows it with a watch that resumes at a cursor.
#ifndef FLOTILLA_CLI_COPY_FLOTILLA_SOURCE_H_
#define FLOTILLA_CLI_COPY_FLOTILLA_SOURCE_H_

#include <cstdint>
#include <memory>

#include "cli/copy/source_url.h"
#include "cli/copy/store.h"

namespace flotilla::cli::copy {

// The source refuses to read the cluster with the target's id. The clock outlives it.
absl::StatusOr<std::unique_ptr<Source>> MakeFlotillaSource(SourceOptions options,
                                                           uint64_t target_id, const Clock& clock);

}  // namespace flotilla::cli::copy

#endif  // FLOTILLA_CLI_COPY_FLOTILLA_SOURCE_H_
