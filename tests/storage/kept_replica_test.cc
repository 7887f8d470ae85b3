#include "storage/snapshot/kept_replica.h"

#include <string>

#include "base/crc32c.h"
#include "gtest/gtest.h"
#include "tests/simulation/machine/sim_disk.h"

namespace flotilla::storage {
namespace {

TEST(KeptReplica, ADescriptionOfVersion1AsksForNoSkip) {
  simulation::SimDisk disk(1);
  // Replica 5 of shard 2 was outvoted and removed. It has the note "n" and the entries 7 to 9.
  const std::string version1 = {'k', 1, 0, 2, 5, 2, 1, 0, 1, 'n', 7, 9};
  ASSERT_TRUE(disk.CreateDir("kept/2-1").ok());
  ASSERT_TRUE(ReplaceFileDurably(disk, "kept/2-1/KEPT", WithCrc32c(version1)).ok());

  const absl::StatusOr<KeptDescription> kept = ReadKeptDescription(disk, "kept/2-1");
  ASSERT_TRUE(kept.ok()) << kept.status();
  EXPECT_EQ(kept->replica, ReplicaId(5));
  EXPECT_EQ(kept->cause, KeepCause::kOutvoted);
  EXPECT_EQ(kept->engine_note, "n");
  EXPECT_EQ(kept->last_index, LogIndex(9));
  EXPECT_EQ(kept->skip_to_revision, 0);
}

}  // namespace
}  // namespace flotilla::storage
