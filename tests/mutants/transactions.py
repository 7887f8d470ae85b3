"""Transactions across shards, and snapshot reads."""

import functools

import mutants
from mutants import Change, Mutant

WRONG = ("impossible", "repeated", "wrong event", "expires early")
OUTCOME = ("outcome",)

FINISHER = "node/txn/finisher.cc"
LOCKS = "kv/lock_table.cc"
LATE_REMOVALS = Change("kv/apply/txn_parts.cc",
                       "scope_.cluster_version >= kVersionWithPreparedRemovals", "false")
READ = "kv/apply/read.cc"
STEPS = "kv/apply/txn_steps.cc"

mutant = functools.partial(mutants.mutant, world="transactions")

MUTANTS: list[Mutant] = [
    mutant("get_ignores_locks", "A get reads a key that has an intent.",
           READ, "!read.ignores_locks",
           "!read.ignores_locks && !std::holds_alternative<Get>(read.operation)", WRONG),
    mutant("scan_ignores_locks", "A page passes over keys that have intents.",
           READ, "!read.ignores_locks",
           "!read.ignores_locks && !std::holds_alternative<ScanPage>(read.operation)",
           (*WRONG, "missing event")),
    mutant("put_ignores_range_locks", "An unwatched put waits only for exclusive locks.",
           "kv/apply/data_operations.cc",
           "      if (const LockHolder holder = FindLockOnKeysOf(one, scope); "
           "holder != kNoLockHolder) {\n        return LockedBy(holder);\n      }\n",
           "      LockHolder holder = FindLockOnKeysOf(one, scope);\n"
           "      if constexpr (std::is_same_v<T, Put>) {\n"
           "        if (holder != kHeldForSnapshot && scope.recording.ranges == nullptr) {\n"
           "          holder = FindLock(scope, {Access::kRead, one.key});\n"
           "        }\n"
           "      }\n"
           "      if (holder != kNoLockHolder) return LockedBy(holder);\n", WRONG),
    mutant("ranges_take_no_locks", "A key may be inserted into a range that has been counted.",
           "kv/apply/txn_parts.cc", "    result.slot_range = slots_;\n",
           "    result.slot_range = slots_;\n    part_.ranges.clear();\n",
           WRONG),
    mutant("conditions_take_no_locks", "A key may change after its condition has been checked.",
           "kv/apply/txn_parts.cc", "    std::ranges::sort(locks, {}, &KeyLock::key);\n",
           "    locks.erase(locks.begin(), locks.begin() + body_.conditions.size());\n"
           "    std::ranges::sort(locks, {}, &KeyLock::key);\n", WRONG),
    mutant("participant_aborts_by_timeout", "A shard drops old intents without asking the home.",
           "node/txn/lock_ages.cc", "    AskHome(part->id);\n",
           "  const kv::FinishTxn abort{part->id, context_.applied.descriptor.slot_range.first};\n"
           "    context_.ProposeStep(abort, now + kBetweenInquiries, [](const WriteReply&) {});\n",
           OUTCOME),
    mutant("participant_asks_a_stale_replica", "A replica that lags reports an abort.",
           "node/txn/txn_context.cc",
           "{.context = NodeRequestUntil(deadline), .read = {.operation = std::move(read)}}",
           "{NodeRequestUntil(deadline), {}, ReadLevel::kStale, {.operation = std::move(read)}}",
           OUTCOME),
    Mutant(
        name="participant_asks_the_parent",
        wrong="After a split at the home slot, the parent is asked whether the record exists.",
        changes=(
            Change("node/txn/lock_ages.cc", "kv::GetTxn{id}",
                   "(kv::GetTxn{{{uint16_t(id.home.value - (id.home.value > 0))}, id.number}})"),
            Change(READ, "as_of_.txns.FindRecord(get.id) != nullptr",
                   "std::ranges::any_of(as_of_.txns.records, [&get](const auto& record) {\n"
                   "      return record->id.number == get.id.number;\n"
                   "    })"),
        ),
        expected=OUTCOME,
        worlds=("transactions",)),
    mutant("parent_decides_for_the_child", "Both halves of a split act on an inherited record.",
           FINISHER, "context_.applied.descriptor.slot_range.Contains(id.home)", "id.number != 0",
           ("leftover",)),
    mutant("forget_precedes_the_childs_finish", "A parent's finish counts for its child too.",
           FINISHER, "    job->finishes.push_back(finish->position);\n",
           "    job->finishes.push_back(finish->position);\n"
           "    for (size_t i = 0; job->committed && i < job->committed->prepares.size(); ++i) {\n"
           "      const kv::PreparedSlots& part = job->committed->prepares[i];\n"
           "      if (part.position.shard != job->finishes.back().shard) continue;\n"
           "      RemoveSlots(job->unfinished, part.slots);\n"
           "    }\n", OUTCOME),
    mutant("decide_ignores_the_session", "A call and its pending retry both commit.",
           STEPS, "(call.identity)) return false;", "(call.identity)) return true;", WRONG),
    mutant("decide_ignores_acknowledgements", "A retry commits once the call's answer is dropped.",
           STEPS, "acknowledged_below()) return false;", "acknowledged_below()) return true;",
           WRONG),
    mutant("retry_shares_a_commit", "A call and its retry both take effect in one commit.",
           STEPS, "  if (calls.size() < answers.size()) return false;\n", "", WRONG),
    mutant("shares_miss_each_other", "A caller does not see the writes before it in its commit.",
           "kv/apply/txn_parts.cc", "      nested.Commit();\n",
           "      trial.scope().revision = nested.scope().revision;\n", WRONG),
    mutant("merged_page_ignores_locks", "A node's page takes a locked shard for an empty one.",
           "node/merged_scans.cc", "!part.is_locked",
           "(!part.is_locked || (part.resume_key.reset(), true))", WRONG),
    mutant("locked_key_expires", "Readers see a key expire under a shared lock.",
           LOCKS, "Expiry{deadline_ms}.HasPassed(clock_ms)",
           "Expiry{deadline_ms}.HasPassed(clock_ms / 1'000'000)", WRONG),
    mutant("reaper_ignores_locks", "The reaper deletes a key that a transaction is renewing.",
           "kv/rows/reaper.cc", "!IsRowOfDatabase(row_key)",
           "!row_key.empty()", (*OUTCOME, *WRONG)),
    mutant("intent_reports_an_expiry", "A watch sees a key expire that a transaction has renewed.",
           "kv/rows/key_rows.cc",
           "    if (!was_live) FLOTILLA_RETURN_IF_ERROR(RecordExpiryBeforeWrite(key));\n",
           "    (void)was_live;\n    FLOTILLA_RETURN_IF_ERROR(RecordExpiryBeforeWrite(key));\n",
           WRONG),
    mutant("lease_ends_under_a_lock", "A lease takes a key along on which a fence depends.",
           "kv/rows/leases.cc", "    if (!attached.empty()) return holder;\n", "",
           (*OUTCOME, *WRONG)),
    mutant("release_vouches_for_a_lapsed_hold", "A shard pins a view after its hold has ended.",
           STEPS, "  if (hold == nullptr || hold->index != release.hold_index || has_released_) "
           "return {};\n",
           "  if (hold == nullptr) {\n"
           "    ViewToPin view{release.views, applied_};\n"
           "    view.as_of.txns = {};\n"
           "    view_to_pin_ = std::make_shared<const ViewToPin>(std::move(view));\n"
           "    return ReleaseHoldResult{true}.ToResult();\n"
           "  }\n"
           "  if (hold->index != release.hold_index || has_released_) return {};\n", WRONG),
    mutant("nobody_relays", "One broken link stops transactions for good.",
           "node/peer/relaying_transport.cc", "header->from == from", "header->to == from",
           ("liveness",)),
    mutant("hold_does_not_wait", "A view is pinned before older transactions have finished.",
           LOCKS, "hold.ranges", "std::vector(hold.ranges.begin(), hold.ranges.begin())", WRONG),
    mutant("event_overtakes_a_transaction", "A write passes the intents of its watched slot.",
           "kv/rows/lock_checks.cc", "watched->Covers(lock.key)", "lock.key.empty()",
           ("overtaken",)),
    mutant("lag_ignores_open_transactions", "A watch is current while a shard has yet to finish.",
           "kv/apply/read.cc", "if (!page.has_more) result_.rows =",
           "if (page.is_compacted) result_.rows =", ("lag",)),
    Mutant("version_falls_after_an_expiry", "An EXPIRE has a higher version than the next write.",
           (LATE_REMOVALS,), ("versions", "impossible"), ("store",)),
    Mutant("listing_loses_a_committed_key", "A watch that begins in a commit drops a live key.",
           (LATE_REMOVALS, Change("server/core/watch/range_watch.cc", "kept.pop_back();", "")),
           ("initial state", "versions", "impossible"), ("store",)),
    mutant("watch_begins_behind_a_stuck_commit", "A new watch misses a stuck transaction.",
           "server/core/watch/range_watch_requests.cc", "kept.delays_new_watch &&", "false &&",
           ("lag", "gap", "liveness")),
]
