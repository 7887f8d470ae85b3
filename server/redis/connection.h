// One connection's commands and replies, apart from its socket.
//
//   Receive --> RequestParser --> PipelineBatch --> ShardCaller --> Gateway --> node
//                             `-> NodeCommand
//
// One batch or one command of the node is under way at a time, so replies keep their order.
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

// Lives on the node's executor, in a shared_ptr that work under way shares.
class RedisConnection : public std::enable_shared_from_this<RedisConnection> {
 public:
  // `on_progress` runs when work under way has ended. It must not call back at once.
  RedisConnection(Service& service, std::string address, Task on_progress);
  ~RedisConnection();

  // Call it before the first bytes, if the connection has a client certificate.
  void Certify(std::string user, WallTime until);

  bool WantsInput() const;
  void Receive(std::string_view bytes);

  std::string_view output() const { return std::string_view(output_).substr(sent_); }
  void OnSent(size_t bytes);

  // Everything received so far has been answered and sent.
  bool IsIdle() const { return !busy_ && output().empty(); }
  bool quits() const { return client_.quits; }

 private:
  void Proceed();
  bool HasRoomForReplies() const;
  // Returns false if the command must wait for the batch before it.
  bool Take(Parsed& parsed);
  Reply Refuse(const Parsed& parsed, const Reply& error);
  ReplyTo Await();
  void Say(const Reply& reply);

  Client client_;
  Task on_progress_;
  RequestParser parser_;
  std::optional<Parsed> next_;
  PipelineBatch batch_{client_};
  bool busy_ = false;
  bool proceeding_ = false;
  std::string output_;
  size_t sent_ = 0;  // of output_
  AnswerAccount account_;
};

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_REDIS_CONNECTION_H_
