// A point is one complete backup: it says where every shard stood, and lists the files that it has
// added to those of earlier points. It is written last (docs/formats.md, "Backups").
#ifndef FLOTILLA_BACKUP_POINT_H_
#define FLOTILLA_BACKUP_POINT_H_

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "base/clock.h"
#include "base/ids.h"
#include "raft/types.h"
#include "sharding/slot.h"
#include "storage/snapshot/snapshot_files.h"

namespace flotilla::backup {

// A state from which a shard's log can be replayed: a checkpoint, or else its parent's at a split.
struct Base {
  ShardId shard;
  LogIndex index;
  ShardId parent;  // none: this is a checkpoint, with the fields below
  WallTime log_time;
  NodeId node;
  storage::SnapshotManifest manifest;
  // A checkpoint does not tell which entries of other shards its transactions depend on. So it
  // serves only from this point on, whose floors were taken after it. 0: it serves at any time.
  uint64_t first_point = 0;
};

// Consecutive entries of one shard, inside a file that all shards share.
struct LogPiece {
  ShardId shard;
  LogIndex first;
  LogIndex last;
  uint64_t point = 0;  // with `file`, it names that file
  uint64_t file = 0;
  uint64_t offset = 0;
  uint64_t size = 0;
  uint32_t crc32c = 0;
};

// The shard had reached `floor` before the point's time, and had not passed `end` by then. The
// stamps of the entries between the two tell on which side each lies.
struct Mark {
  ShardId shard;
  sharding::SlotRange slot_range;
  LogIndex floor;
  LogIndex end;
};

// What a backup may hold that older releases would restore wrongly. Later points inherit it.
struct PointFeatures {
  bool transactions = false;  // the log has steps of transactions across shards
  bool databases = false;     // the cluster's version allows the Redis databases 1 to 15
};

struct Point {
  ClusterId cluster;
  uint64_t number = 0;  // from 1
  WallTime time;
  std::vector<Mark> marks;  // their slot ranges cover the ring
  std::vector<Base> bases;
  std::vector<LogPiece> pieces;
  PointFeatures features{};
};

// Wall clocks that differ by more than this are taken to be wrong.
inline constexpr Duration kClockTolerance = std::chrono::seconds(5);

// The oldest point of a pruned backup. It also lists what it needs from the removed ones.
inline constexpr const char* kFirstPointName = "points/first";
// A point without files that follows the last one, and says until when nothing has changed.
inline constexpr const char* kIdlePointName = "points/idle";

// Release 0.2.0 reads only version 1, and relies on its times to rise. Version 2 may go back in
// time, and list the pieces of other points. Version 3 has transactions, which the releases that
// cannot read it would tear. Version 4 may have databases, which they would leave out.
enum class PointVersion : uint8_t { k1 = 1, k2 = 2, k3 = 3, k4 = 4 };

// Uses a later version if the point's features need it.
std::string EncodePoint(const Point& point, PointVersion version = PointVersion::k1);
// kDataLoss when damaged, kUnimplemented when of a newer format.
absl::StatusOr<Point> DecodePoint(std::string_view bytes);

std::string EncodeEntries(std::span<const raft::Entry> entries);
absl::StatusOr<std::vector<raft::Entry>> DecodeEntries(std::string_view bytes, LogIndex first);

std::string NameOfPoint(uint64_t number);
// The name includes size and checksum, so bases share the tables that they have in common.
std::string NameOf(const storage::SnapshotFile& table);
std::string NameOf(const LogPiece& piece);
// The number with which a plain name begins, in all three directories. Other files have none.
std::optional<uint64_t> NumberInName(std::string_view name);

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_POINT_H_
