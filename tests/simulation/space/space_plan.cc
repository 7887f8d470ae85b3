#include "tests/simulation/space/space_plan.h"

#include "absl/strings/str_format.h"

namespace flotilla::simulation {

SpacePlan::SpacePlan(uint64_t seed, Random& random)
    : fault(random.Pick<Fault>({Fault::kClientsFill, Fault::kClientsFill, Fault::kProgramFills,
                                Fault::kProgramFills, Fault::kProgramFills, Fault::kProgramFills,
                                Fault::kProgramFills, Fault::kProgramFills,
                                Fault::kProgramTakesInodes, Fault::kReadOnly, Fault::kNodeReturns,
                                Fault::kNodeReturns})),
      min_free_bytes(random.Pick<uint64_t>({32, 32, 48}) * kScaledMiB),
      data_bytes(min_free_bytes * random.Between(3, 4)),
      row_bytes(random.Between(800, 1'600)),
      key_bytes(random.Chance(1, 4) ? 16 : row_bytes * random.Between(20, 95) / 100),
      has_scattered_keys(random.Chance(1, 2)),
      rests(random.Chance(1, 2)),
      splits(random.Chance(1, 2)),
      moves((fault == Fault::kProgramFills || fault == Fault::kNodeReturns) && random.Chance(1, 3)),
      spares_one_disk(random.Chance(1, 5) && !moves),
      keeps_filling(random.Chance(1, 5)),
      restarts(random.Chance(1, 4)),
      changes_leaders(random.Chance(1, 3)),
      window(size_t{16} << random.Below(6)),
      has_many_shards(seed % 32 == 31),
      isolates_follower(seed % 64 == 63),
      loses_reserve(seed % 4 == 2 && !changes_leaders) {
  // Each replica of a full follower is then offered a whole message at once.
  if (has_many_shards) {
    fault = Fault::kProgramFills;
    spares_one_disk = rests = true;
    moves = false;
  }
  checks_slowly = fault == Fault::kClientsFill && seed % 4 == 3;
  // Where free bytes do not slow the leader, the fastest deletes meet the smallest reserve.
  const bool leader_has_bytes = fault == Fault::kProgramFills
                                    ? spares_one_disk
                                    : fault == Fault::kProgramTakesInodes && !splits;
  if (leader_has_bytes && rests) {
    key_bytes = row_bytes * 95 / 100;
    splits = false;
    window = 1024;
  }
}

std::string SpacePlan::ToString() const {
  return absl::StrFormat(
      "fault %d, min_free %d, data %d, row %d, key %d, scattered %d, rests %d, splits %d, "
      "moves %d, spares one %d, keeps filling %d, restarts %d, changes leaders %d, window %d",
      static_cast<int>(fault), min_free_bytes, data_bytes, row_bytes, key_bytes, has_scattered_keys,
      rests, splits, moves, spares_one_disk, keeps_filling, restarts, changes_leaders, window);
}

node::NodeOptions DrawScaledNode(const SpacePlan& plan, Random& random) {
  node::NodeOptions node;
  node.initial_shards = random.Pick<uint32_t>({1, 2, 2, 4, 8});
  if (plan.has_many_shards) node.initial_shards = 32;
  node.replicas = kFilledNodes;
  node.log.segment_bytes = random.Chance(1, 2) ? 4 * kScaledMiB : plan.min_free_bytes / 2;
  node.log.budget_bytes = random.Pick<uint64_t>({16, 1024}) * kScaledMiB;
  node.LimitSpace(node::SpaceLimits(plan.min_free_bytes, node.log.segment_bytes));
  node.memtable_budget_bytes = random.Pick<uint64_t>({24, 384}) * kScaledMiB;
  if (plan.fault == SpacePlan::Fault::kNodeReturns) node.compact_log_entries = 1;
  node.snapshot_max_sends = random.Between(1, 2);
  node.snapshot_bytes_per_second = random.Pick<uint64_t>({8, 128}) * kScaledMiB;
  for (auto* const bytes :
       {&node.flush_log_bytes, &node.rest_flush_bytes, &node.reclaim_slack_bytes,
        &node.max_entry_bytes, &node.gather_bytes, &node.child_draft_bytes,
        &node.snapshot_chunk_bytes, &node.log.max_batch_bytes, &node.raft.max_message_bytes,
        &node.raft.max_inflight_bytes_per_peer, &node.raft.max_apply_batch_bytes}) {
    *bytes /= kSpaceScale;
  }
  return node;
}

storage::LevelDBOptions ScaledEngine(const node::NodeOptions& node) {
  return {.write_buffer_bytes = node.memtable_budget_bytes,
          .table_bytes = 4 * kScaledMiB,
          .block_cache_bytes = 1 << 20,
          .manifest_bytes_max = 2 * kScaledMiB,
          .reserved_disk_bytes = node.space.engines,
          .disk_bytes_for_others = node.space.tables,
          .compaction_room_bytes = node.space.compactions};
}

}  // namespace flotilla::simulation
