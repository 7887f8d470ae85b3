// The Redis protocol on one connection, without the socket: bytes go in through Receive, and
// replies come out through output().
//
//   Receive --> RequestParser --+--> PipelineBatch --> ShardCaller --> Gateway   commands on keys
//                               '--> NodeCommand                                 all others
//
// Only one batch or one NodeCommand runs at a time, so replies keep the order of the commands.
#ifndef FLOTILLA_SERVER_REDIS_CONNECTION_H_
#define FLOTILLA_SERVER_REDIS_CONNECTION_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "server/redis/node_commands.h"
#include "server/redis/pipeline_batch.h"
#include "server/redis/request_parser.h"

namespace flotilla::server::redis {

// Lives on the node's executor, in a shared_ptr that the running batch or command also holds.
class RedisConnection : public std::enable_shared_from_this<RedisConnection> {
 public:
  // `on_progress` runs when a batch or command has finished, so that the owner can send its reply.
  // It must not call the connection synchronously.
  RedisConnection(Service& service, std::string address, Task on_progress);
  ~RedisConnection();

  // Call it before the first bytes, if the connection has a client certificate.
  void SetCertifiedUser(std::string user, WallTime until);

  // False while much input waits, and after QUIT.
  bool WantsInput() const;
  void Receive(std::string_view bytes);

  // The replies that have not been sent. OnSent removes bytes from their front.
  std::string_view output() const { return std::string_view(output_).substr(sent_); }
  void OnSent(size_t bytes);

  // Everything received so far has been answered and sent.
  bool IsIdle() const { return !busy_ && output().empty(); }
  // The owner should close the connection once it is idle.
  bool quits() const { return client_.quits; }

 private:
  // Runs the buffered commands until one must wait.
  void ProcessInput();
  bool HasRoomForReplies() const;
  // Returns false if the command must wait for the batch before it.
  bool Dispatch(Parsed& parsed);
  Reply Refuse(const Parsed& parsed, const Reply& error);
  // Pauses the connection until the returned callback gets a reply.
  ReplyTo AwaitReply();
  void AppendReply(const Reply& reply);

  Client client_;
  Task on_progress_;
  RequestParser parser_;
  std::optional<Parsed> next_;  // parsed, but not yet dispatched
  PipelineBatch batch_{client_};
  bool busy_ = false;        // a batch or command is running
  bool processing_ = false;  // guards against reentry
  std::string output_;
  size_t sent_ = 0;  // bytes at the front of output_
  AnswerAccount account_;
};

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_REDIS_CONNECTION_H_
