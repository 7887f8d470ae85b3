// copy --status and copy --finish. They need only the target, so they work when the source is lost.
#ifndef FLOTILLA_CLI_COPY_SWITCH_COMMANDS_H_
#define FLOTILLA_CLI_COPY_SWITCH_COMMANDS_H_

#include "absl/status/statusor.h"
#include "cli/copy/copy_command.h"

namespace flotilla::cli::copy {

absl::StatusOr<ExitCode> ShowCopyStatus(Context& context, KvClient& target,
                                        const CopyArguments& arguments);
// Returns once the target has all writes from before the call, and no copier will write again.
absl::StatusOr<ExitCode> FinishCopy(Context& context, KvClient& target,
                                    const CopyArguments& arguments);

}  // namespace flotilla::cli::copy

#endif  // FLOTILLA_CLI_COPY_SWITCH_COMMANDS_H_
