// Who a Redis connection belongs to.
#ifndef FLOTILLA_SERVER_CORE_REDIS_LOGIN_H_
#define FLOTILLA_SERVER_CORE_REDIS_LOGIN_H_

#include <optional>
#include <string>

#include "server/core/redis/service.h"

namespace flotilla::server::redis {

// A failed login leaves the connection with its former user. `user` may be empty.
void LogIn(Client& client, const std::string& user, const std::string& secret, ReplyTo done);
// Forgets a password or token. A certificate stays.
void LogOut(Client& client);
// Returns the reply for a connection whose credentials are missing, or have stopped being valid.
std::optional<Reply> RefuseUnauthenticated(const Client& client);
// A write of several parts needs a confirmed policy before it starts. Each part would otherwise
// wait for the policy by itself, and the permitted parts of a forbidden command would take effect.
std::optional<Reply> RefuseUnconfirmed(const Client& client);
// Whether access control is on and the connection has no valid credentials. Unlike
// RefuseUnauthenticated, it writes nothing to the audit log for a client that has yet to log in.
bool LacksLogin(const Client& client);
// Refuses the commands that tell of the node or its cluster, until a new node has read the users.
std::optional<Reply> RefuseStatus(const Client& client, const Words& words);
// Redis calls the user of an open server "default".
std::string UserOf(const Client& client);
bool MaySee(const Client& client, const Client& other);

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_LOGIN_H_
