// Reads the current state of etcd, and follows it with a watch that resumes at a revision. It
// never scans at a fixed revision, so a compaction cannot interrupt a scan.
#ifndef FLOTILLA_CLI_COPY_ETCD_SOURCE_H_
#define FLOTILLA_CLI_COPY_ETCD_SOURCE_H_

#include <memory>

#include "cli/copy/source_url.h"
#include "cli/copy/store.h"

namespace flotilla::cli::copy {

// Connects on first use. The clock outlives the source.
std::unique_ptr<Source> MakeEtcdSource(SourceOptions options, const Clock& clock);

}  // namespace flotilla::cli::copy

#endif  // FLOTILLA_CLI_COPY_ETCD_SOURCE_H_
