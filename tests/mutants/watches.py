"""Watches, and the history of changes that shards keep for them."""

import functools

import mutants
from mutants import Change, Mutant

# A missed change shows in the next event of its slot, or in a response that claims to be current.
MISSED = ("gap", "lag", "initial state")

CHANGE_LOG = "kv/rows/change_log.cc"
HUB = "server/core/watch/watch_hub.cc"
OPERATIONS = "kv/apply/data_operations.cc"

mutant = functools.partial(mutants.mutant, world="coordination")

MUTANTS = [
    mutant("resume_repeats_a_revision", "A resumed watch reports the cursor's revision again.",
           HUB, "  start.positions = std::move(cursor->positions);\n",
           "  start.positions = std::move(cursor->positions);\n"
           "  for (CursorPosition& position : start.positions) --position.revision;\n",
           ("repeated", "compacted")),
    mutant("trim_passes_the_floor", "A trim deletes one row beyond the floor.",
           CHANGE_LOG, "history.floor = row->change.revision();",
           "history.floor = row->change.revision() - 1;",
           (*MISSED, "the row of the newest change is missing")),
    mutant("cursor_overtakes_events", "A full page moves the cursor behind the unsent events.",
           "kv/history.cc", "if (!page_.has_more) page_.through =", "page_.through =", MISSED),
    mutant("parent_advances_the_child", "The parent's answer moves the child's slots forward too.",
           "server/core/watch/change_feeds.cc", "    ChangeFeed rest = feed;\n",
           "    ChangeFeed rest = feed;\n"
           "    if (rest.end_) rest.end_ = reply.result.change_pages.front().through;\n", MISSED),
    mutant("child_drops_the_history", "A child has no history from before its split.",
           "kv/rows/replica_rows.cc", "  AppliedState child = *this;\n",
           "  AppliedState child = *this;\n  child.history.floor = revision;\n",
           ("compacted", *MISSED)),
    mutant("sweep_records_deletes", "The sweep after a split records its rows as deleted keys.",
           "kv/apply/sweep.cc", "keys.Discard(std::move(row_key))",
           "keys.Delete(UserKey(row_key)).status()", ("invented",)),
    mutant("put_hides_an_expiry", "A write over an expired row records no EXPIRE.",
           "kv/rows/key_rows.cc", "if (before == Presence::kExpired) RecordRemoval",
           "if (before == Presence::kExpired && key.empty()) RecordRemoval", ("wrong event",)),
    Mutant(
        name="failed_batch_leaves_an_event",
        wrong="The first put of a batch is reported although the batch has failed.",
        changes=(
            Change(OPERATIONS, '#include "kv/rows/key_rows.h"\n',
                   '#include "kv/rows/change_log.h"\n#include "kv/rows/key_rows.h"\n'),
            Change(OPERATIONS, "        return failure;\n",
                   "        const Put* const put = std::get_if<Put>(&operations[0]);\n"
                   "        if (put != nullptr && scope_.recording.ranges != nullptr) {\n"
                   "          const uint64_t version = ++scope_.revision;\n"
                   "          RecordChange(scope_, Change::Type::kPut,\n"
                   "                       {put->key, put->value, version, version});\n"
                   "        }\n"
                   "        return failure;\n"),
            Change(OPERATIONS, "scope.revision == revision);", "scope.revision >= revision);"),
        ),
        expected=("invented",),
        worlds=("coordination",)),
    mutant("lapsed_range_keeps_its_start", "A range that returns claims the history of its gap.",
           "kv/rows/kept_ranges.cc", "if (is_new) kept->second.start = ++scope.revision;",
           "if (is_new) ++scope.revision;", MISSED),
    mutant("watch_does_not_renew", "A range lapses although its watch is open.",
           "server/core/watch/range_watch_requests.cc",
           "part.renew_at = sent + context_.options.renew_interval;",
           "part.renew_at = sent + 100 * context_.options.renew_interval;", ("compacted",)),
    mutant("cursor_survives_a_recovery", "A cursor is accepted under another cluster id.",
           HUB, "if (cursor->cluster != context.gateway.cluster()) {",
           "if (cursor->cluster.is_none()) {", ("foreign cursor",)),
]
