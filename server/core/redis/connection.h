// The Redis protocol on one connection, without the socket: bytes go in through Receive, and
// replies come out through output().
//
//   Receive --> RequestParser --+--> PipelineBatch --> ShardCaller --> Gateway   commands on keys
//                               '--> NodeCommand                                 all others
//
// Only one batch or one NodeCommand runs at a time, so replies keep the order of the commands.
//
// Replies count in the AnswerBudget, and input counts in the InputBudget until it is answered. The
// first few kilobytes of input are free, so logins and small commands pass whatever others hold. A
// connection without a login never gets more than those.
#ifndef FLOTILLA_SERVER_CORE_REDIS_CONNECTION_H_
#define FLOTILLA_SERVER_CORE_REDIS_CONNECTION_H_

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/limit.h"
#include "server/core/access/input_budget.h"
#include "server/core/redis/byte_queue.h"
#include "server/core/redis/node_commands.h"
#include "server/core/redis/pipeline_batch.h"
#include "server/core/redis/request_parser.h"

namespace flotilla::server::redis {

// Lives on the node's executor, in a shared_ptr that the running batch or command also holds.
class RedisConnection : public std::enable_shared_from_this<RedisConnection> {
 public:
  FLOTILLA_LIMIT(size_t, kReceiveBytesMax, 64 << 10, 16);
  static constexpr int kLoginSeconds = 20;
  // After so long without progress, a client counts as stalled.
  static constexpr int kStallSeconds = 5;

  // `on_progress` runs when a batch or command has finished, so that the owner can send its reply.
  // It must not call the connection synchronously.
  RedisConnection(Service& service, std::string address, Task on_progress,
                  bool on_cluster_port = false);
  ~RedisConnection();

  // Call it before the first bytes, if the connection has a client certificate.
  void SetCertifiedUser(std::string user, WallTime until);
  bool NeedsLogin() const;

  // The most that the owner should pass to Receive now. It is 0 while much input waits.
  size_t BytesWanted() const;
  void Receive(std::string_view bytes);

  // The next replies to send; more may follow them. OnSent removes bytes from their front.
  std::string_view output() const { return output_.front(); }
  void OnSent(size_t bytes);

  // The owner calls this once a second. If it returns an error, the client is late with its login,
  // or has stalled on memory that others need. The owner then calls Abort and closes the socket.
  std::optional<Reply> Tick(bool awaits_handshake);
  // The client has closed its side. Its commands still run, up to the first one that may block.
  void OnHangUp();
  // Drops the unsent replies and the commands that have not begun.
  void Abort();

  // Everything received so far has been answered and sent.
  bool IsIdle() const { return !busy_ && output_.empty(); }
  // The owner should close the connection once it is idle.
  bool quits() const { return client_.quits; }
  // Why a subscriber must be disconnected; Tick returns it too. The owner logs it but does not send
  // it, because libraries subscribe again only after a broken connection.
  const std::optional<Reply>& disconnect_reason() const { return disconnect_reason_; }

 private:
  // Runs the buffered commands until one must wait.
  void ProcessInput();
  // Returns false if nothing can be done before more input comes or replies leave.
  bool Step();
  bool HasRoomForReplies() const;
  // Returns false if the command must wait for the batch before it.
  bool Dispatch(Parsed& parsed);
  bool HasMemoryFor(const Lookup& found, const Parsed& parsed) const;
  Reply Refuse(const Parsed& parsed, const Reply& error);
  // Pauses the connection until the returned task runs.
  Task Pause();
  void Begin(const NodeCommand& command, const Parsed& parsed, bool writes_keys);
  // Consecutive PUBLISH commands of a pipeline share one round trip to the other nodes.
  bool GatherPublish(const Lookup& found, Parsed& parsed);
  void PublishGathered();
  // The two functions of the Subscriber.
  bool Push(std::string_view bytes);
  void DisconnectSubscriber(std::string_view why);
  void AppendReply(std::string_view reply);
  // Drops the input that waits, and all that follows.
  void DiscardInput();

  size_t FreeInputBytes() const;
  // The memory of the open transaction and the watched keys.
  size_t TransactionBytes() const;
  // These bring the budgets up to date.
  void CountInput();
  void CountOutput();

  Client client_;
  Task on_progress_;
  ByteQueue backlog_;  // received, but not yet given to the parser
  RequestParser parser_;
  std::optional<Parsed> next_;  // parsed, but not yet dispatched
  PipelineBatch batch_{client_, [this](std::string_view reply) { AppendReply(reply); }};
  std::vector<Words> to_publish_;
  std::optional<Reply> disconnect_reason_;
  size_t running_bytes_ = 0;  // the input that the running NodeCommand holds
  bool busy_ = false;         // between Pause and its task
  bool processing_ = false;   // guards against reentry
  bool discards_input_ = false;
  ByteQueue output_;
  InputReservation input_;
  AnswerAccount account_;
  // These count ticks, so a pause of the node itself is not held against the client.
  int seconds_without_login_ = 0;
  int seconds_unread_ = 0;  // replies have waited, and none has left
  int seconds_silent_ = 0;  // no byte has come or gone, and nothing has run
};

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_CONNECTION_H_
