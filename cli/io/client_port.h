// Connects the code in backup/, which reports absl::Status, to the client library.
#ifndef FLOTILLA_CLI_IO_CLIENT_PORT_H_
#define FLOTILLA_CLI_IO_CLIENT_PORT_H_

#include <chrono>
#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "backup/key_writer.h"
#include "cli/io/database_clients.h"
#include "flotilla/kv_client.h"

namespace flotilla::cli {

// The result remembers that it came from the cluster, with its reason and outcome.
absl::Status ToAbsl(const Status& status);
Status FromAbsl(const absl::Status& status);
bool IsFromCluster(const absl::Status& status);

// Rewords the refusal of a node that does not know Redis calls, a type or a database. Other errors
// stay as they are.
Status ExplainOldRelease(const Status& status);

// A KeyWriter on a client, which outlives it.
class ClientKeyWriter final : private backup::KeyPort {
 public:
  ClientKeyWriter(KvClient& client, std::chrono::milliseconds timeout, bool overwrite);

  backup::KeyWriter& writer() { return writer_; }

 private:
  backup::Pending<std::vector<std::string>> Write(kv::redis::Call call) override;
  backup::Pending<std::vector<std::string>> Read(kv::redis::Words command) override;
  backup::Pending<std::vector<std::string>> Send(RedisCall call);

  KvClient& client_;
  const std::chrono::milliseconds timeout_;
  backup::KeyWriter writer_;
};

// A KeyWriter for each database. The clients outlive it.
class DatabaseWriters {
 public:
  DatabaseWriters(DatabaseClients& clients, std::chrono::milliseconds timeout, bool overwrite)
      : clients_(clients), timeout_(timeout), overwrite_(overwrite) {}

  absl::StatusOr<backup::KeyWriter*> Get(uint32_t database);

 private:
  DatabaseClients& clients_;
  const std::chrono::milliseconds timeout_;
  const bool overwrite_;
  std::map<uint32_t, ClientKeyWriter> writers_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_IO_CLIENT_PORT_H_
