// The data directory and who it belongs to: its lock, the durable IDENTITY file, and where things
// lie.
//
//   LOCK                          held while a process uses the directory
//   IDENTITY                      format, node id, incarnation; cluster id, version, initial nodes
//   log/                          the write-ahead log
//   shards/<shard>/<generation>/  one engine per replica
#ifndef FLOTILLA_NODE_STATE_DATA_DIR_H_
#define FLOTILLA_NODE_STATE_DATA_DIR_H_

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "base/disk.h"
#include "base/ids.h"
#include "base/random.h"
#include "kv/cluster_version.h"
#include "node/api/peer_transport.h"

namespace flotilla::node {

struct Identity {
  NodeId node;
  Incarnation incarnation;
  ClusterId cluster;  // none until formed or joined
  // The members of the bootstrap groups, sorted by node; their position gives the replica id. Empty
  // until formed.
  std::vector<NodeAddress> initial_members;
  BootstrapPlan plan;
  // The directory may hold the formats up to this version, and builds that lack it refuse the
  // directory.
  uint32_t cluster_version = 1;
};
std::string EncodeIdentity(const Identity& identity);
absl::StatusOr<Identity> DecodeIdentity(std::string_view bytes);

class DataDir {
 public:
  // Locks the directory, which is created when missing, and reads who it belongs to; an empty
  // directory becomes `node`'s, under a fresh incarnation. Blocking.
  //
  // Errors, nothing changed: kFailedPrecondition (in use; another node's; not empty and without an
  // IDENTITY), kUnimplemented (a format beyond `supported_version`), kDataLoss, and as of the disk.
  static absl::StatusOr<std::unique_ptr<DataDir>> Open(
      Disk& disk, const std::string& path, NodeId node, Random& random,
      uint32_t supported_version = kv::kNewestClusterVersion);
  // Reads who a directory belongs to, and changes nothing. Returns kInvalidArgument if `path` is
  // not a data directory.
  static absl::StatusOr<Identity> PeekIdentity(Disk& disk, const std::string& path);

  const Identity& identity() const { return identity_; }
  // Durable on return. Blocking: called when the node joins, and when the version rises.
  absl::Status SaveIdentity(Identity identity);
  // Rewrites IDENTITY or its copy if it is missing, damaged or different. Call it only once the log
  // has accepted the identity. A failed write, such as on a full disk, is ignored. Blocking.
  void RepairIdentityFiles();

  std::string LogPath() const;
  // Return kDataLoss if a cluster member's log is missing, or is empty after having been used. The
  // node's votes and acknowledgements are lost then, and a fresh log would let it contradict them.
  absl::Status CheckLogIsThere() const;
  absl::Status CheckEmptyLogIsNew() const;
  // The log has named a replica, durably. From then on an empty log is a lost one. Blocking, from
  // any thread.
  absl::Status MarkLogInUse() const;
  std::string ShardPath(ShardId shard) const;
  std::string GenerationPath(ShardId shard, Generation generation) const;
  // Those that have a directory; none after an error. Blocking.
  std::vector<Generation> GenerationsOf(ShardId shard) const;

  // The mark keeps a restarted node from serving tables that it has found damaged. A missing mark
  // only delays the detection, so errors in writing and reading it are ignored. Blocking.
  bool IsMarkedDamaged(ShardId shard, Generation generation) const;
  void MarkDamaged(ShardId shard, Generation generation) const;
  absl::Status RemoveDamageMark(ShardId shard, Generation generation) const;

  // Deletes every generation of every shard except the named ones: what a crash left behind in the
  // middle of an installation or a checkpoint. The caller must name all that may be a last copy.
  absl::Status RemoveUnnamedGenerations(
      const std::vector<std::pair<ShardId, Generation>>& live) const;
  // The same for one shard.
  absl::Status RemoveOtherGenerations(ShardId shard, Generation live) const;

 private:
  DataDir(Disk& disk, std::string path, std::unique_ptr<FileLock> lock, Identity identity);

  Disk& disk_;
  const std::string path_;
  const std::unique_ptr<FileLock> lock_;
  Identity identity_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_DATA_DIR_H_
