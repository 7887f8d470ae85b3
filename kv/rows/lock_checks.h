// Finds the lock for which a logged command must wait. A command meets the locks on all that it
// reads, even if it would then change nothing.
#ifndef FLOTILLA_KV_ROWS_LOCK_CHECKS_H_
#define FLOTILLA_KV_ROWS_LOCK_CHECKS_H_

#include "kv/commands/definition.h"
#include "kv/rows/command_scope.h"
#include "kv/txn_state.h"

namespace flotilla::kv {

// A write of a watched key also waits for the intents on other watched keys of its slot, until they
// are applied or recorded. Otherwise its event could overtake those of an answered transaction.
LockHolder FindLock(const CommandScope& scope, const KeyUse& use);

template <ListsKeys T>
LockHolder FindLockOnKeysOf(const T& request, const CommandScope& scope) {
  LockHolder holder = kNoLockHolder;
  if (scope.locks == nullptr) return holder;
  request.ListKeys([&](const KeyUse& use) {
    if (holder == kNoLockHolder) holder = FindLock(scope, use);
  });
  return holder;
}

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_ROWS_LOCK_CHECKS_H_
