// Runs a LockAcquisition for a caller on any thread, and hands its result over as a HeldLock.
#ifndef FLOTILLA_CLIENT_SHELL_HANDLES_LOCK_WAIT_H_
#define FLOTILLA_CLIENT_SHELL_HANDLES_LOCK_WAIT_H_

#include <memory>
#include <optional>

#include "client/coordination/lock_acquisition.h"
#include "client/shell/handles/coordinator.h"
#include "flotilla/lock.h"

namespace flotilla {
inline namespace client_v1 {
namespace internal {

Future<StatusOr<HeldLock>> WaitForLock(const std::shared_ptr<Coordinator>& coordinator,
                                       client::LockAcquisition::Options options,
                                       const std::optional<Cancellation>& cancellation);

}  // namespace internal
}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_SHELL_HANDLES_LOCK_WAIT_H_
