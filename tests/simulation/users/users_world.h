// The users world runs the server's access control on simulated nodes, while administrators change
// users and rights (docs/testing.md).
#ifndef FLOTILLA_TESTS_SIMULATION_USERS_USERS_WORLD_H_
#define FLOTILLA_TESTS_SIMULATION_USERS_USERS_WORLD_H_

#include <span>
#include <string_view>

#include "tests/simulation/run_record.h"

namespace flotilla::simulation {

RunResult RunUsersWorld(const RunRequest& request);

// A sweep must have seen these situations.
std::span<const std::string_view> RequiredUsersMarks();

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_USERS_USERS_WORLD_H_
