"""Bugs that a language model wrote without seeing the simulator, which missed them at first."""

from mutants import mutant

STUCK = ("liveness",)

MUTANTS = [
    mutant("paused_snapshot_not_reported_to_core", "A peer stays behind after a paused transfer.",
           "node/replica/snapshots/snapshot_sender.cc",
           "  finished_(transfer.to, transfer.term, /*ok=*/false, index);\n", "", STUCK, "space"),
    mutant("finisher_trusts_map_after_split", "A commit is forgotten before a child has finished.",
           "node/txn/finisher.cc", "  if (!job->has_failed) return BeginRound(id, *job);",
           "  if (!job->has_failed) return job->unfinished.clear(), BeginRound(id, *job);",
           ("transaction",), "transactions"),
    mutant("blocked_pop_not_woken_after_failed_read", "A failed read of a length is not repeated.",
           "server/core/redis/blocked_clients.cc",
           "    queue.needs_read = true;\n  } else if (const Reply& length",
           "  } else if (const Reply& length", ("lost wake-up",), "collections"),
    mutant("old_password_works_on_open_connection", "A connection's password is checked once.",
           "server/core/access/auth_context.cc", "tried_hash_ != PasswordHash()",
           "!tried_hash_.has_value()", ("access",), "users"),
    mutant("restore_cut_ignores_forgotten_txns", "A restore forgets an unfinished commit.",
           "backup/dependencies.cc", "kv::FinishTxn, kv::ForgetTxns>(bytes)) continue;",
           "kv::FinishTxn>(bytes)) continue;", ("half a transaction",), "backup"),
    mutant("hung_disk_voter_counts_as_up", "Health counts on a voter whose disk hangs.",
           "health/cluster_health.cc",
           "    if (answer != nullptr && answer->disk_hung) return false;\n", "", ("health",),
           "store"),
    mutant("abandoned_try_not_ambiguous", "A write counts as not applied after a slow try.",
           "client/call_retrier.cc", "  link.Remove(call);\n  call.ambiguous = call.is_write;\n",
           "  link.Remove(call);\n"),
    mutant("old_term_heartbeat_gets_no_answer", "An idle leader never learns of a later term.",
           "raft/core/voting.cc",
           " ||\n         std::holds_alternative<Heartbeat>(message.body);", ";", STUCK, "raft"),
    mutant("replica_leaves_on_uncommitted_removal", "A replica is deleted before the commit.",
           "node/replica/members/replica_membership.cc",
           "return active == shared_.applied.configuration && !active", "return !active",
           ("deletes its replica",)),
    mutant("full_follower_refuses_first_entry_of_term", "A new leader cannot commit old deletes.",
           "node/replica/serving/low_disk_admission.cc",
           " && shared_.core.TermAt(last) == message.term)", ")", STUCK, "space"),
]
