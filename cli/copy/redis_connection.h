// A blocking connection to one Redis server. Debian's hiredis has neither TLS nor a limit on the
// size of a reply. The process must ignore SIGPIPE.
#ifndef FLOTILLA_CLI_COPY_REDIS_CONNECTION_H_
#define FLOTILLA_CLI_COPY_REDIS_CONNECTION_H_

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "backup/resp_reader.h"
#include "cli/copy/source_url.h"
#include "openssl/types.h"

namespace flotilla::cli::copy {

using backup::Reply;
using backup::RespReader;
using RedisCommand = std::vector<std::string_view>;

// Errors name the server.
class RedisConnection {
 public:
  // Connects, logs in, and selects the database.
  static absl::StatusOr<std::unique_ptr<RedisConnection>> Open(const std::string& endpoint,
                                                               const SourceOptions& options);
  ~RedisConnection();
  RedisConnection(const RedisConnection&) = delete;
  RedisConnection& operator=(const RedisConnection&) = delete;

  void Queue(const RedisCommand& command);
  // Sends what is queued, and returns the next reply, which may be an error reply. The connection
  // is unusable after a failure.
  absl::StatusOr<Reply> Receive(const RespReader::Sink& sink = nullptr);
  // From now on, Receive fails unless the reply has arrived already.
  void StopWaiting();
  // Runs one command, and fails on an error reply.
  absl::StatusOr<Reply> Call(const RedisCommand& command);
  // Converts an error reply.
  absl::Status ErrorOf(const Reply& reply) const;

 private:
  explicit RedisConnection(std::string endpoint);

  absl::Status Connect(const std::string& host, const std::string& port, Millis timeout);
  absl::Status StartTls(const std::string& host, const DecodedTlsFiles& files);
  absl::Status LogIn(const SourceUrl& url);
  absl::Status Fill(std::string& buffer);

  const std::string endpoint_;
  BIO* stream_ = nullptr;  // owns the socket, and TLS on top of it
  std::string output_;
  RespReader reader_;
};

}  // namespace flotilla::cli::copy

#endif  // FLOTILLA_CLI_COPY_REDIS_CONNECTION_H_
