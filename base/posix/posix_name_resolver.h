// NameResolver over the system's: the hosts file, name servers, and whatever else nsswitch.conf
// says. Each look-up has a thread of its own, because it may hang for a minute and cannot be
// stopped.
#ifndef FLOTILLA_BASE_POSIX_POSIX_NAME_RESOLVER_H_
#define FLOTILLA_BASE_POSIX_POSIX_NAME_RESOLVER_H_

#include "base/net/name_resolver.h"

namespace flotilla {

// The process's own. Made at the first call and never destroyed: a look-up that hangs when its
// callers are long gone still has somewhere to put its answer.
NameResolver& SystemNames();

}  // namespace flotilla

#endif  // FLOTILLA_BASE_POSIX_POSIX_NAME_RESOLVER_H_
