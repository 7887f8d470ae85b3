// Keeps the guard's policy current, by reading its revision five times a second.
//
// A node keeps a copy in a file, since it may restart without a majority. Once that copy has users,
// the node says so in a system row. Access control is switched on only when all have done that, so
// no node can take the cluster for an open one afterwards.
#ifndef FLOTILLA_SERVER_CORE_ACCESS_POLICY_WATCH_H_
#define FLOTILLA_SERVER_CORE_ACCESS_POLICY_WATCH_H_

#include <string>

#include "base/disk.h"
#include "base/limit.h"
#include "server/core/access/guard.h"
#include "server/core/system/system_rows.h"

namespace flotilla::server {

inline constexpr const char* kPolicyRow = "access";
inline constexpr const char* kPolicyRevisionRow = "access-revision";
inline constexpr const char* kGuardedRows = "guarded/";
inline constexpr const char* kGuardedRowsEnd = "guarded0";

// Returns the value of the revision's row.
inline std::string RevisionText(uint64_t revision) {
  return revision == 0 ? "" : std::to_string(revision);
}

// Lives on the node's executor.
class PolicyWatch {
 public:
  FLOTILLA_LIMIT(Duration, kInterval, 200ms, 100ms);

  struct Environment {
    NodeId self;
    SystemRows& rows;
    Executor& executor;
    Disk& disk;
    BackgroundPool& writing;
    std::string path;
  };
  PolicyWatch(Guard& guard, Environment environment)
      : guard_(guard), env_(std::move(environment)) {}

  // Reads the file, which blocks, and begins to watch.
  void Start();

 private:
  void Poll();
  void OnRevision(MonoTime asked_at, absl::StatusOr<std::string> revision);
  bool Adopt(std::string_view bytes);
  void Confirm(MonoTime asked_at);
  void Save();
  void Announce();

  Guard& guard_;
  const Environment env_;
  MonoTime confirmed_ = MonoTime::min();
  // The guard's policy was read from the cluster, whose revision has stayed the same since. A
  // recovered shard goes back, and may then give the same revision to another policy.
  bool is_the_clusters_ = false;
  int polls_ = 0;  // under way
  std::string unsaved_;
  bool is_busy_ = false;    // saving or announcing
  uint64_t announced_ = 0;  // Policy::guarded_since
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_ACCESS_POLICY_WATCH_H_
