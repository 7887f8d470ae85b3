"""Leases, their keys, and locks."""

import functools

import mutants
from mutants import Change, Mutant

LATE = ("expires late",)

LEASES = "kv/rows/leases.cc"
MACHINE = "kv/apply/state_machine.cc"
OPERATIONS = "kv/apply/data_operations.cc"
RENEWAL_CHECK = ("FindLease(scope_.rows, renew.lease));\n"
                 "    if (!lease.has_value()) return Failure(ResultCode::kLeaseNotFound);\n")

mutant = functools.partial(mutants.mutant, world="coordination")

MUTANTS = [
    mutant("renewal_is_acknowledged_early", "A leader answers a renewal before it is committed.",
           "node/replica/serving/replica_requests.cc",
           "    context_.pacing.write_rounds.OnRequest();\n",
           "    context_.pacing.write_rounds.OnRequest();\n"
           "    const auto decoded = kv::DecodeCommand(View(write.request.command));\n"
           "    if (decoded.ok() && std::holds_alternative<kv::RenewLease>(decoded->operation)) {\n"
           "      std::exchange(write.done, [](const WriteReply&) {})(WriteReply());\n"
           "    }\n", ("impossible", "loss unnoticed")),
    mutant("end_skips_the_deadline", "A lease ends at the deadline that it had before a renewal.",
           LEASES, "if (!lease->expiry.HasPassed(scope.expiry.clock_ms)) {",
           "if (lease->due_ms > scope.expiry.clock_ms) {", ("expires early",)),
    mutant("renewal_revives_a_lease", "A renewal writes the row of a lease that has ended.",
           OPERATIONS, RENEWAL_CHECK,
           "FindLease(scope_.rows, renew.lease));\n"
           "    if (!lease.has_value()) {\n"
           "      RestartTtl(scope_, {.id = renew.lease, .ttl_ms = kMinLeaseTtlMs});\n"
           "      return CommandResult{.version = kMinLeaseTtlMs};\n"
           "    }\n", ("impossible",)),
    Mutant(
        name="new_leader_restarts_leases",
        wrong="The first entry of a term gives every lease its whole TTL again.",
        changes=(
            Change(MACHINE, '#include "kv/rows/leftovers.h"\n',
                   '#include "base/coding.h"\n#include "kv/rows/leases.h"\n'
                   '#include "kv/rows/leftovers.h"\n'),
            Change(MACHINE, "    case raft::EntryKind::kNoop:\n      return absl::OkStatus();\n",
                   "    case raft::EntryKind::kNoop: {\n"
                   "      std::vector<LeaseId> ids;\n"
                   "      const auto note = [&ids](std::string_view key, std::string_view) {\n"
                   "        Decoder in(key.substr(1));\n"
                   "        const uint64_t number = in.Ordered64();\n"
                   "        ids.push_back({{in.Fixed16()}, number});\n"
                   "        return true;\n"
                   "      };\n"
                   '      FLOTILLA_RETURN_IF_ERROR(scope.rows.Walk(scope.engine, "\\x12", "\\x13",'
                   " note));\n"
                   "      for (const LeaseId& id : ids) {\n"
                   "        RestartTtl(ScopeOf(0, applied_.revision, scope),"
                   " **FindLease(scope.rows, id));\n"
                   "      }\n"
                   "      return absl::OkStatus();\n"
                   "    }\n"),
        ),
        expected=LATE,
        worlds=("coordination",)),
    mutant("waiter_skips_the_lease", "A lock request that may wait does not need a living lease.",
           OPERATIONS, "FindLease(scope_.rows, lock.lease));\n    if (!lease.has_value())",
           "FindLease(scope_.rows, lock.lease));\n    if (!lease.has_value() && lock.wait_ms == 0)",
           ("impossible",)),
    mutant("end_deletes_a_detached_key", "A lease takes along every key that it has ever had.",
           LEASES, "row->lease == id.number)", "(row->lease == id.number || row->lease == 0))",
           ("impossible", "expires early",)),
    mutant("token_comes_from_the_grant", "A lock's token is the number of its holder's lease.",
           OPERATIONS,
           "    return WriteLeased(lock.key, lock.value, std::nullopt, lock.lease,"
           " /*is_lock=*/true);\n",
           "    FLOTILLA_ASSIGN_OR_RETURN(CommandResult result,\n"
           "                              WriteLeased(lock.key, lock.value, {}, lock.lease));\n"
           "    result.version = lock.lease.number;\n"
           "    return result;\n", ("impossible",)),
    mutant("parent_renews_for_the_child", "A shard renews its copy of a lease that it has lost.",
           MACHINE, "  if (applied_.descriptor.slot_range.HasAllSlots()) return true;\n",
           "  if (applied_.descriptor.slot_range.HasAllSlots()) return true;\n"
           "  if (std::holds_alternative<RenewLease>(command.operation)) return true;\n",
           ("impossible", "loss unnoticed", "expires early")),
    mutant("leases_do_not_run_the_clock", "A shard's clock stops with its last expiring key.",
           "kv/rows/reaper.cc",
           "      first_ms = DecodeDeadlineRowKey(row_key).due_ms;\n",
           "    if (IsLeaseRowKey(DecodeDeadlineRowKey(row_key).data_row_key)) return true;\n"
           "      first_ms = DecodeDeadlineRowKey(row_key).due_ms;\n", LATE),
    mutant("loss_counts_from_the_answer", "The library counts a lease's time from the answer.",
           "client/coordination/lease_keeper.cc", "lease_.granted_at = sent_at;",
           "lease_.granted_at = std::max(sent_at, clock_.Now());", ("loss unnoticed",)),
]
