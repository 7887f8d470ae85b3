"""Repair in place: damaged replicas that lose their vote, their data or their log."""

from mutants import Change, Mutant

STUCK = ("liveness",)
REPAIR = "node/replica/replica_repair.cc"
INSTALLER = "node/replica/snapshot_installer.cc"


def of_repair(name: str, wrong: str, change: Change, expected: tuple[str, ...] = STUCK) -> Mutant:
    return Mutant(name=name, wrong=wrong, changes=(change,), expected=expected, worlds=("repair",))


MUTANTS = [
    of_repair("damaged_replica_never_leads",
              "Damaged replicas keep the newest log to themselves.",
              Change("raft/member/member_state.cc", "if (abstains || lacks_payloads) return false;",
                     "if (abstains || lacks_state) return false;")),
    of_repair("replica_with_lost_entries_leads", "A leader sends empty commands for its lost ones.",
              Change("raft/member/member_state.cc", "if (abstains || lacks_payloads) return false;",
                     "if (abstains) return false;"), ("log matching", "differ", "liveness")),
    of_repair("damaged_leader_stays", "A leader without state does not hand over.",
              Change("raft/roles/leader.cc", "if (state_.lacks_state && TickWithoutState()",
                     "if (false && TickWithoutState()")),
    of_repair("repair_discards_the_log", "A copy withdraws the entries that follow it.",
              Change(INSTALLER, "const bool keeps_log = IsInLog(meta);",
                     "const bool keeps_log = false;"), ("persistence", "CHECK", "logs")),
    of_repair("copy_is_not_flushed", "An idle member only has a copy that is too old.",
              Change(REPAIR, " || !trimmer_.EnsureFlushed(request.at_least)) return;",
                     ") return;")),
    of_repair("tables_are_not_read_again", "Read errors that have passed keep a shard down.",
              Change(REPAIR, "  CheckTablesWhenDue();\n", "")),
    of_repair("damage_mark_stays", "Tables that have passed their check stay out of service.",
              Change("node/replica/start/table_check.cc", "if (has_ended) FLOTILLA_RETURN_IF_ERROR",
                     "if (false) FLOTILLA_RETURN_IF_ERROR")),
    of_repair("lost_entries_are_not_fetched", "Only a copy can replace lost entries.",
              Change(REPAIR, "    AskForEntries(next);\n", "")),
    of_repair("lost_entries_are_applied", "A replica applies empty commands for its lost ones.",
              Change("node/replica/start/replica_start.cc",
                     "if (range.first <= range.last) start.lost.push_back(range);", ""),
              ("differ", "log matching", "liveness", "logs")),
    of_repair("scrub_skips_indexes", "A scrub does not read indexes and filters again.",
              Change("node/state/applier_reads.cc",
                     "digest.next.empty() ? SIZE_MAX : kIndexesPerPage", "0 * kIndexesPerPage")),
    of_repair("scrub_needs_a_readable_majority", "Two replicas with damaged pages stay damaged.",
              Change("node/scrub/scrub_pass.cc",
                     "if (repairs_in_place_ && !has_conflict) unopposed.insert(member.replica);",
                     "")),
]
