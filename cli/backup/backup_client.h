// The client of the nodes' BackupService. Each call looks for a node that can answer it, until the
// timeout. A subclass supplies the clock and the transport, so that the simulator runs this code
// too.
#ifndef FLOTILLA_CLI_BACKUP_BACKUP_CLIENT_H_
#define FLOTILLA_CLI_BACKUP_BACKUP_CLIENT_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "backup/cluster.h"
#include "client/admin/node_address.h"

namespace google::protobuf {
class Message;
}  // namespace google::protobuf

namespace flotilla::tool::v1 {
class GetLayoutResponse;
}  // namespace flotilla::tool::v1

namespace flotilla::cli {

// The first call must be GetLayout. Calls fail from then on if the cluster is replaced.
class BackupClient : public backup::Cluster {
 public:
  struct Users {
    bool taken = false;
    bool needs_enabling = false;
  };

  absl::StatusOr<Layout> GetLayout() override;
  absl::StatusOr<Probe> ProbeShard(ShardId shard) override;
  absl::StatusOr<std::optional<backup::Base>> MakeCopy(ShardId shard, NodeId preferred,
                                                       LogIndex needed) override;
  absl::StatusOr<std::string> ReadCopy(ShardId shard, uint64_t offset) override;
  void DropCopy(ShardId shard) override;
  absl::StatusOr<Entries> ReadLog(ShardId shard, LogIndex after, LogIndex needed) override;
  absl::StatusOr<kv::CommandResult> Restore(ShardId shard, const kv::RestorePage& page) override;

  // See server::PolicyEditor::Restore.
  absl::StatusOr<Users> RestoreUsers(const std::string& policy);
  // Tells the nodes that served a backup that it has succeeded. A node may miss this.
  void RecordBackup(WallTime restore_point);

 protected:
  using Message = google::protobuf::Message;
  using NodeAddress = client::NodeAddress;

  // `reader` is a random number, by which the nodes tell this client from others.
  BackupClient(std::vector<std::string> endpoints, Duration timeout, uint64_t reader)
      : endpoints_(std::move(endpoints)), timeout_(timeout), reader_(reader) {}

  // Makes one attempt. `method` is like "flotilla.tool.v1.BackupService/ReadLog".
  virtual absl::Status Send(const NodeAddress& address, const std::string& method,
                            const Message& request, Message& response, Duration timeout) = 0;
  // Returns one address of each node to which a connection is open.
  virtual std::vector<NodeAddress> ConnectedNodes() const = 0;
  // No node has answered yet. Returns an error if the cause of `failure` makes retries useless.
  virtual absl::Status DiagnoseFirstContact(const absl::Status& failure) = 0;

  // Send calls this for a node that gave no answer, which is then asked last for a while.
  void MarkUnreachable(const NodeAddress& address);

 private:
  absl::StatusOr<Layout> Adopt(const tool::v1::GetLayoutResponse& response);
  template <typename Request>
  Request For(ShardId shard) const;
  template <typename Response>
  absl::StatusOr<Response> Call(const NodeAddress& address, const Message& request);
  template <typename Response>
  absl::StatusOr<Response> Ask(ShardId shard, const Message& request);
  // Tries the nodes in turn, first the one that served the shard last.
  absl::Status Search(ShardId shard, absl::FunctionRef<absl::Status(const NodeAddress&)> attempt);
  std::vector<NodeAddress> Candidates(ShardId shard);
  bool IsUnreachable(const NodeAddress& address) { return Now() < unreachable_until_[address]; }

  const std::vector<std::string> endpoints_;
  const Duration timeout_;
  const uint64_t reader_;
  ClusterId cluster_;
  std::map<NodeId, NodeAddress> addresses_;
  std::map<NodeAddress, MonoTime> unreachable_until_;
  std::map<ShardId, NodeAddress> favourites_;
  // The present checkpoint lies on this node, and is named by this number.
  NodeAddress copy_address_;
  uint64_t copy_number_ = 1;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_BACKUP_BACKUP_CLIENT_H_
