// Finds and kills processes by their ancestry, which they cannot change as they can their group or
// session. Without a /proc of this process's own PID namespace, these functions find nothing.
#ifndef FLOTILLA_CLI_COORDINATION_PROCESS_TREE_H_
#define FLOTILLA_CLI_COORDINATION_PROCESS_TREE_H_

#include <sys/types.h>

#include <vector>

namespace flotilla::cli {

// Parents come before their children.
std::vector<pid_t> DescendantsOf(pid_t ancestor);

// Kills and reaps the caller's children outside its own process group, until none is left that it
// may signal. The caller is a subreaper, so it inherits their children in turn. Allocates nothing.
void KillDescendants();

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COORDINATION_PROCESS_TREE_H_
