// The file PEERS: what a node remembers about its peers across a restart. Layout: docs/formats.md.
//
// The node works without it, so a file that is missing, damaged or unwritable is only logged. The
// node owns this object, and calls it on its executor. Writes happen in the background.
#ifndef FLOTILLA_NODE_STATE_PEER_FILE_H_
#define FLOTILLA_NODE_STATE_PEER_FILE_H_

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "base/clock.h"
#include "base/disk.h"
#include "base/executor.h"
#include "base/ids.h"
#include "base/logger.h"
#include "node/api/peer_transport.h"
#include "node/state/data_dir.h"

namespace flotilla::node {

// An operator creates this file in a data directory. The next start removes it.
inline constexpr std::string_view kAcceptRollbackFile = "ACCEPT_ROLLBACK";

struct PeerMemory {
  Incarnation owner;
  ClusterId cluster;

  // ClusterJoin keeps these two.
  std::map<NodeId, NodeAddress> peers;
  std::set<std::string> vacated;  // the addresses in the join list at which a removed peer was

  // RollbackWatch keeps the rest, which is empty below cluster version 5.
  std::map<NodeId, LogSpan> seen;  // of nodes in `peers`
  ProgressReport own;
  // The directory has gone back in time, and only the replicas of `caught_up` may vote.
  bool went_back = false;
  std::set<ShardId> caught_up;

  friend bool operator==(const PeerMemory&, const PeerMemory&) = default;
};
std::string EncodePeerMemory(const PeerMemory& memory);
// kDataLoss when damaged, kUnimplemented when newer.
absl::StatusOr<PeerMemory> DecodePeerMemory(std::string_view bytes);

class PeerFile {
 public:
  // Reads the file of the directory at `path`, which blocks.
  PeerFile(const std::string& path, const DataDir& dir, Disk& disk, Clock& clock,
           Executor& executor, SequenceSource& sequences, Logger& logger);
  ~PeerFile() { executor_.Cancel(timer_); }
  PeerFile(const PeerFile&) = delete;
  PeerFile& operator=(const PeerFile&) = delete;

  // Whether `memory` began with the file's contents.
  bool was_read() const { return was_read_; }
  // Whether the operator has told this process to go on with the data that there is.
  bool accepts_rollback() const { return accepts_rollback_; }

  // Whoever changes it calls SaveNow or SaveSoon.
  PeerMemory& memory() { return memory_; }
  const PeerMemory& memory() const { return memory_; }
  // The value of memory().own.lost that a restart would find.
  const std::vector<uint64_t>& durably_lost() const { return durably_lost_; }

  // Both do nothing until the node has a cluster, and repeat a write that fails.
  void SaveNow();
  // For frequent changes: it keeps a pause after the last write.
  void SaveSoon();
  // Ends that pause, if a change waits for it.
  void Flush();
  bool is_writing() const { return is_writing_; }

 private:
  void Read();
  void TakeAcceptance(const std::string& marker);
  void ForgetProgress();
  void WriteWhenDue();
  void Write();
  void OnWritten(const absl::Status& status);

  const std::string path_;
  const DataDir& dir_;
  Disk& disk_;
  Clock& clock_;
  Executor& executor_;
  Logger& logger_;

  PeerMemory memory_;
  std::vector<uint64_t> durably_lost_;
  bool was_read_ = false;
  bool accepts_rollback_ = false;
  // The memory has changes that no write has taken, and one of them should not wait.
  bool is_changed_ = false;
  bool is_urgent_ = false;
  bool is_writing_ = false;
  bool has_failed_ = false;  // the last write
  MonoTime pause_until_ = MonoTime::min();
  TimerId timer_ = 0;
  const std::unique_ptr<Sequence> sequence_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_PEER_FILE_H_
