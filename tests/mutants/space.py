"""The space of deleted and replaced rows, which must come back."""

from mutants import mutant

GARBAGE = ("bytes of garbage",)
OWNER = "node/state/disk_space.cc"
ADMISSION = "node/replica/serving/low_disk_admission.cc"
STUCK = ("liveness", "no write is refused")

MUTANTS = [
    mutant("tombstone_dropped_too_early", "LevelDB drops a tombstone that still hides a value.",
           "storage/leveldb/leveldb_tombstones.cc", "return with_key.back() != last;",
           "return false;", ("a deleted row is back", "a view has other rows"), "transactions"),
    mutant("followers_keep_garbage", "Only leaders reclaim space.",
           "node/replica/log/log_trimmer.cc",
           "  MaybeReclaimSpace();\n", "  if (shared_.IsLeader()) MaybeReclaimSpace();\n", GARBAGE),
    mutant("garbage_waits_for_a_full_disk", "Space comes back only when the disk is nearly full.",
           "node/state/space_reclaimer.cc",
           "!pass.limit.is_urgent && !ExceedsLimit", "!pass.limit.is_urgent || !ExceedsLimit",
           GARBAGE),
    mutant("allowance_outlasts_the_writes", "What the last writes excused is never looked at.",
           "node/state/space_watch.cc",
           "is_pass_owed_ = written > 0;", "is_pass_owed_ = false;", GARBAGE),
    mutant("put_off_reclaim_is_not_retried", "A pass that lacked room is never repeated.",
           "node/state/space_watch.cc", "if (result.kind != Kind::kWithinLimit) {",
           "if (result.kind == Kind::kReclaimed || result.kind == Kind::kInVain) {", GARBAGE),
    mutant("tombstone_pins_oldest_segment", "A removed replica's tombstone holds the whole log.",
           "node/replica_table.cc",
           "  } else {\n"
           "    // Nobody else moves a tombstone, or a failed replica's records, out of the oldest "
           "segments.\n",
           "  } else if (failed_.contains(shard)) {\n", ("its budget is",)),
    mutant("batch_dropped_when_engine_is_full", "A batch that a full engine refuses is lost.",
           "node/state/applier.cc",
           "  FLOTILLA_RETURN_IF_ERROR(holder.engine->Write(holder.batch, state.index));\n",
           "  const absl::Status written = holder.engine->Write(holder.batch, state.index);\n"
           "  if (!written.ok()) holder.batch = {};\n"
           "  FLOTILLA_RETURN_IF_ERROR(written);\n",
           ("differ",)),
    mutant("reserve_never_grows", "The reserve has one size, whatever work is pending.", OWNER,
           "  return std::max(peak_bytes_, earlier_peak_bytes_);", "  return 0;", STUCK, "space"),
    mutant("reserve_ignores_splits", "Another program may take the room that a split needs.", OWNER,
           " + needs.shared_bytes;", ";", STUCK, "space"),
    mutant("inodes_are_not_counted", "A disk without inodes does not count as full.", OWNER,
           "lacks_inodes_ = reading.free_inodes <", "lacks_inodes_ = UINT64_MAX - 1 <", STUCK,
           "space"),
    mutant("inodes_are_not_reserved", "Another program may take the last inode.",
           "storage/disks/reserved_disk.cc", "  full_inodes_ = inodes;\n", "", STUCK, "space"),
    mutant("probe_errors_ignored", "An idle node does not report a read-only disk.",
           "node/state/disk_probe.cc", "failures_ = result_.ok() ?", "failures_ = true ?",
           ("not reported",), "space"),
    mutant("leader_fills_its_followers", "A leader with space writes to followers without.",
           ADMISSION, "return full > 0 && with_space", "return full > 9 && with_space", STUCK,
           "space"),
    mutant("deletes_outrun_their_flush", "A full disk takes deletes until the log has all room.",
           OWNER, "const uint64_t limit = node_.backlog_limit_;",
           "const uint64_t limit = UINT64_MAX;", STUCK, "space"),
    mutant("writes_outrun_the_check", "Writes may fill the disk between two checks.", OWNER,
           ": Beyond(node_.unchecked_limit_, node_.unchecked_bytes_);", ": UINT64_MAX;", STUCK,
           "space"),
    mutant("writes_count_on_free_space", "Writes between two checks may exceed the reserve.", OWNER,
           "2 * limits().ResumeMargin())", "UINT64_MAX)", STUCK, "space"),
    mutant("queued_writes_pass_a_full_disk", "Writes that were queued in time use up the reserve.",
           ADMISSION, "return !std::exchange(was_full_, is_full) && is_full;", "return false;",
           STUCK, "space"),
    mutant("log_takes_the_last_inodes", "Deletes may fill any number of segments.", OWNER,
           "  if (lacks_inodes_) {", "  if (false) {", STUCK, "space"),
    mutant("compactions_get_no_inodes", "The inodes in reserve ignore pending work.", OWNER,
           " + std::max(peak_bytes_, earlier_peak_bytes_) / kBytesPerTable", "", STUCK, "space"),
    mutant("follower_appends_without_room", "A follower's log takes the room of its flush.",
           ADMISSION, "if (shared_.space.RoomForEntries() == 0 &&", "if (false &&", STUCK, "space"),
    mutant("tables_are_never_dropped", "A replica waits for room for a second copy.",
           "node/replica/snapshots/snapshot_receiver.cc",
           "if (!fits_without_tables || !may_drop ||", "if (true ||", STUCK, "space"),
    mutant("tables_dropped_without_a_majority", "A replica drops the second last state.",
           "node/replica/members/replica_membership.cc", "return voter != member.replica &&",
           "return voter == member.replica ||", ("dropped its tables",), "space"),
]
