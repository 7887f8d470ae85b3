// SUBSCRIBE, PUBLISH and their relatives.
#ifndef FLOTILLA_SERVER_CORE_REDIS_CHANNEL_COMMANDS_H_
#define FLOTILLA_SERVER_CORE_REDIS_CHANNEL_COMMANDS_H_

#include <optional>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "server/core/redis/node_commands.h"

namespace flotilla::server::redis {

// In RESP2, a subscriber could not tell most replies from messages.
inline bool IsInSubscribedMode(const Client& client) {
  return client.subscriber.is_subscribed() && !client.resp3;
}
std::optional<Reply> RefuseInSubscribedMode(const Client& client, const Lookup& found);

// Whether the words are a PUBLISH or SPUBLISH, with its name in lower case. The functions below
// take only such commands.
inline bool IsPublish(const Words& words) {
  return words.size() == 3 && (words[0] == "publish" || words[0] == "spublish");
}
// Checks the cluster version, the sizes, the permission and the user's rate. It charges nothing.
node::Error RefusePublish(const Client& client, const Words& words);
// Gives a script the number of receivers on this node, and sends nothing. A refusal must discard
// the job.
node::Error PreviewPublish(const Client& client, const Words& words, Reply& reply);
// Sends the messages in order. `done` gets a reply for each, and may run at once.
void Publish(Client& client, std::vector<Words> commands,
             absl::AnyInvocable<void(std::vector<Reply>)> done);
// For a transaction that has failed. If it may have committed, this disconnects those who would
// have received its messages.
void AbandonPublish(Client& client, const std::vector<Words>& commands, const node::Error& error);

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_CHANNEL_COMMANDS_H_
