"""Keys that expire (decision 25), and the retries of Redis writes."""

import functools

import mutants

EARLY = ("expires early",)
LATE = ("expires late",)
# The judge blames the time wherever another time would explain the answer.
WRONG = ("impossible answer", *EARLY, *LATE)
LEFT = ("leftover", "rows:")

REQUESTS = "node/replica/replica_requests.cc"
CALLER = "server/gateway/shard_caller.cc"

mutant = functools.partial(mutants.mutant, world="expiry")

MUTANTS = [
    mutant("wall_clock_ages_keys", "A wall clock that jumps ahead takes the shard's clock along.",
           "kv/apply/state_machine.cc",
           "std::min(by_wall, measured + outage_max)", "by_wall", EARLY),
    mutant("outage_is_not_counted", "Keys do not age while the whole cluster is down.",
           "kv/apply/state_machine.cc", "measured + outage_max", "measured", LATE),
    mutant("new_leader_counts_time_again", "A leader adds the time in which it was a follower.",
           REQUESTS, "if (std::ranges::any_of(entries, is_received))",
           "if (std::ranges::any_of(entries, is_received) && false)", EARLY),
    mutant("election_is_not_counted", "A new leader counts from its own first entry.",
           REQUESTS, "entry.kind == raft::EntryKind::kCommand && entry.term != own_term",
           "entry.kind != raft::EntryKind::kCommand || entry.term != own_term", LATE),
    mutant("leader_reaps_once", "After a leader's first reap, only writes move the clock.",
           REQUESTS, "{ reaping_ = false; }", "{ reaping_ = true; }", LATE + LEFT),
    mutant("scan_shows_expired_keys", "Scans and counts see a key until it is reaped.",
           "kv/apply/read.cc",
           "DecodeLiveRow(rows.value(), clock_ms_)", "DecodeLiveRow(rows.value(), 0)", WRONG),
    mutant("increment_clears_the_deadline", "A counter stays for ever once it is incremented.",
           "kv/apply/data_operations.cc",
           "before ? before->expiry : Expiry();", "Expiry();", WRONG),
    mutant("set_value_clears_the_ttl", "An update makes an expiring key permanent.",
           "kv/apply/data_operations.cc",
           "before, before ? before->expiry : Expiry());", "before, Expiry());", WRONG),
    mutant("expire_keeps_the_old_ttl", "A renewal has no effect on a key that has a TTL.",
           "kv/apply/data_operations.cc", "    row->expiry = scope_.ExpiryAfter(expire.ttl_ms);",
           "    if (!row->expiry.is_set()) row->expiry = scope_.ExpiryAfter(expire.ttl_ms);",
           WRONG),
    mutant("text_compares_as_zero", "A value that is no number counts as 0 in a comparison.",
           "kv/apply/data_operations.cc", "number.has_value() && Relates(*number,",
           "Relates(number.value_or(0),", WRONG),
    mutant("old_deadline_stays_in_the_index", "A key goes at a deadline that was replaced.",
           "kv/rows/key_rows.cc",
           "if (old.expiry.is_set()) rows_.Delete(",
           "if (old.expiry.HasPassed(expiry_.clock_ms)) rows_.Delete(", WRONG + LEFT),
    mutant("earlier_deadline_is_overlooked", "A shard waits for the deadline that was set first.",
           "kv/rows/key_rows.cc", " || deadline < expiry_.first_deadline_ms", "", LATE + LEFT),
    mutant("reap_takes_living_keys", "A reap also deletes the keys that are due soon.",
           "kv/rows/key_rows.cc", "HasPassed(expiry_.clock_ms)", "HasPassed(expiry_.clock_ms + 50)",
           EARLY),
    mutant("large_hash_is_reaped_in_part", "Only the first page of a dropped hash's fields goes.",
           "kv/rows/key_rows.cc", "      next = row_key;\n", "", LEFT),
    mutant("sweep_leaves_owned_rows", "After a split, the other half's deadlines and fields stay.",
           "kv/apply/state_machine.cc",
           "FLOTILLA_RETURN_IF_ERROR(keys.Discard(std::move(row_key)));",
           "scope.rows.Delete(std::move(row_key));", LEFT),
    mutant("shard_clock_is_not_loaded", "A restart or a snapshot sets the shard's clock back.",
           "kv/rows/replica_rows.cc", "    has_bytes = in.Bool();\n",
           "    has_bytes = in.Bool();\n    state->expiry.clock_ms = 0;\n",
           ("the states of machines", *WRONG)),
    mutant("redis_retry_takes_a_new_number", "A Redis write of unknown outcome runs again.",
           CALLER, "if (write->may_be_applied) return self->Send(std::move(write));",
           "SessionPool::Release(write->ticket);", WRONG),
    mutant("redis_error_tells_of_the_last_try", "A refused retry hides that a write took effect.",
           CALLER, "write->may_be_applied |= ", "write->may_be_applied = ", WRONG),
    mutant("earlier_deadline_not_noted", "The reaper starts behind a new, earlier deadline.",
           "kv/rows/key_rows.cc",
           "if (!expiry_.HasDeadlines() || deadline < expiry_.first_deadline_ms)",
           "if (!expiry_.HasDeadlines())", LEFT),
]
