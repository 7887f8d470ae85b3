"""Keys that expire (decision 25), and the retries of Redis writes."""

import functools

import mutants

EARLY = ("expires early",)
LATE = ("expires late",)
# The judge blames the time wherever another time would explain the answer.
WRONG = ("impossible", *EARLY, *LATE)
LEFT = ("leftover", "rows:")

WRITES = "node/replica/serving/replica_writes.cc"
KEY_ROWS = "kv/rows/key_rows.cc"
REAPER = "kv/rows/reaper.cc"
CALLER = "server/core/gateway/shard_caller.cc"

mutant = functools.partial(mutants.mutant, world="expiry")

MUTANTS = [
    mutant("wall_clock_ages_keys", "A wall clock that jumps ahead takes the shard's clock along.",
           "kv/apply/state_machine.cc",
           "std::min(by_wall, measured + outage_max)", "by_wall", EARLY),
    mutant("outage_is_not_counted", "Keys do not age while the whole cluster is down.",
           "kv/apply/state_machine.cc", "measured + outage_max", "measured", LATE),
    mutant("new_leader_counts_time_again", "A leader adds the time in which it was a follower.",
           WRITES, "if (std::ranges::any_of(entries, is_received))",
           "if (std::ranges::any_of(entries, is_received) && false)", EARLY),
    mutant("election_is_not_counted", "A new leader counts from its own first entry.",
           WRITES, "entry.kind == raft::EntryKind::kCommand && entry.term != own_term",
           "entry.kind != raft::EntryKind::kCommand || entry.term != own_term", LATE),
    mutant("leader_reaps_once", "After a leader's first reap, only writes move the clock.",
           "node/replica/leader_maintenance.cc", "job.is_running = false;",
           "job.is_running = job.next == &LeaderMaintenance::NextReap;", LATE + LEFT),
    mutant("scan_shows_expired_keys", "Scans and counts see a key until it is reaped.",
           "kv/apply/read.cc",
           "DecodeLiveRow(rows.value(), clock_ms_)", "DecodeLiveRow(rows.value(), 0)", WRONG),
    mutant("increment_clears_the_deadline", "A counter stays for ever once it is incremented.",
           "kv/apply/data_operations.cc",
           "Update(increment.key, text, before)", "Write(increment.key, text, before, Expiry())",
           WRONG),
    mutant("set_value_clears_the_ttl", "An update makes an expiring key permanent.",
           "kv/apply/data_operations.cc",
           "Update(set.key, set.value, before)", "Write(set.key, set.value, before, Expiry())",
           WRONG),
    mutant("expire_keeps_the_old_ttl", "A renewal has no effect on a key that has a TTL.",
           "kv/apply/data_operations.cc", "    row->expiry = scope_.ExpiryAfter(expire.ttl_ms);",
           "    if (!row->expiry.is_set()) row->expiry = scope_.ExpiryAfter(expire.ttl_ms);",
           WRONG),
    mutant("text_compares_as_zero", "A value that is no number counts as 0 in a comparison.",
           "kv/apply/data_operations.cc", "number.has_value() && Relates(*number,",
           "Relates(number.value_or(0),", WRONG),
    mutant("reaper_trusts_the_index", "A key goes at a deadline that was replaced.",
           REAPER, "if (row.expiry.deadline_ms != deadline) return 0;",
           "if (row.expiry.deadline_ms != deadline) return scope.rows.Delete(row_key), 0;",
           WRONG + LEFT),
    mutant("early_row_is_not_moved", "A key loses its index row before its deadline.",
           REAPER, "  scope.rows.Put(DeadlineRowKey(moved), EncodeDeadlineRow(moved, deadline));",
           "  static_cast<void>(moved);", LATE + LEFT),
    mutant("moved_row_is_overlooked", "A shard does not wait for an index row that has moved.",
           REAPER, "EarlierDeadline(next_due, moved_to)", "next_due == 0 ? moved_to : next_due",
           LATE + LEFT),
    mutant("blind_write_starts_no_search", "What a put leaves behind stays for ever.",
           KEY_ROWS, "expiry_.HasDeadlines() || expiry_.has_owner_rows", "false", LEFT),
    mutant("replaced_hash_keeps_its_fields", "The search removes only a replaced hash's owner row.",
           "kv/rows/leftovers.cc", "keys_.DropHash(hash);", "rows_.Delete(owner_key);", LEFT),
    mutant("renamed_hash_has_no_owner_row", "A renamed hash gets no new owner row.",
           KEY_ROWS, "row.is_collection() && hash != old_hash",
           "row.is_collection() && hash != old_hash && hash + 1 == row.version", WRONG + LEFT),
    mutant("emptied_hash_keeps_its_owner_row", "The owner row outlasts a hash's last field.",
           KEY_ROWS, "kept_hash != 0 && expiry_.has_owner_rows", "false", LEFT),
    mutant("earlier_deadline_is_overlooked", "A shard waits for the deadline that was set first.",
           KEY_ROWS, "expiry_.NoteDue(due);", "if (!expiry_.HasDeadlines()) expiry_.NoteDue(due);",
           LATE + LEFT),
    mutant("reap_takes_living_keys", "A reap deletes a key as soon as its index row is due.",
           REAPER, "  scope.rows.Put(DeadlineRowKey(moved), EncodeDeadlineRow(moved, deadline));",
           "  scope.rows.Delete(std::string(moved.data_row_key));", WRONG + LEFT),
    mutant("large_hash_is_reaped_in_part", "Only the first page of a dropped hash's fields goes.",
           REAPER, "      next = row_key;\n", "", LEFT),
    mutant("sweep_leaves_owned_rows", "After a split, the other half's deadlines and fields stay.",
           "kv/apply/sweep.cc",
           "FLOTILLA_RETURN_IF_ERROR(keys.Discard(std::move(row_key)));",
           "scope.rows.Delete(std::move(row_key));", LEFT),
    mutant("shard_clock_is_not_loaded", "A restart or a snapshot sets the shard's clock back.",
           "kv/rows/replica_rows.cc", "    AppliedRowFields(*state, row_has_txns, codec);\n",
           "    AppliedRowFields(*state, row_has_txns, codec);\n    state->expiry.clock_ms = 0;\n",
           ("the states of machines", *WRONG)),
    mutant("redis_retry_takes_a_new_number", "A Redis write of unknown outcome runs again.",
           CALLER, "write->may_be_applied ? Send(",
           "(SessionPool::Release(write->ticket), false) ? Send(", WRONG),
    mutant("redis_error_tells_of_the_last_try", "A refused retry hides that a write took effect.",
           CALLER, "write->may_be_applied |= ", "write->may_be_applied = ", WRONG),
]
