"""The log's rewriting: what happens to a group while its entries are read back."""

from mutants import mutant

AUDITED = ("log audit",)

MUTANTS = [
    mutant("rewrite_misses_a_truncation",
           "A rewrite keeps entries that were appended, and then overwritten, while it read.",
           "storage/wal/log_rewrites.cc",
           "  appended.erase(appended.lower_bound(entries.front().index), appended.end());\n",
           "",
           expected=AUDITED),
    mutant("rewrite_prefers_what_it_read",
           "A rewrite brings back entries that a new leader has overwritten while it read.",
           "storage/wal/log_rewrites.cc",
           "    if (overlay != appended.end()) {\n",
           "    if (overlay != appended.end() && (read.empty() || index > read.back().index)) {\n",
           expected=AUDITED),
    mutant("rewrite_is_finished_by_an_earlier_read",
           "The read of a rewrite that a snapshot made needless finishes the group's next one.",
           "storage/wal/log_rewrites.cc",
           "  return found != rewrites_.end() && found->second.id == rewrite.id;\n",
           "  return found != rewrites_.end();\n",
           expected=("CHECK failed", *AUDITED)),
    mutant("rewrite_takes_a_read_error_for_no_entries",
           "A rewrite whose read fails goes on without the entries.",
           "storage/wal/log_group_commit.cc",
           "[this, rewrite](auto read) { FinishRewrite(rewrite, std::move(read)); });",
           "[this, rewrite](auto read) {\n"
           "  FinishRewrite(rewrite, std::move(read).value_or(std::vector<raft::Entry>()));\n"
           "});",
           expected=("CHECK failed",)),
    mutant("segment_with_a_state_is_given_up",
           "A group with entries holds their segments, but not the older one with its state.",
           "storage/wal/log_group.cc",
           "  return OlderOf(state_lsn_, entry);\n",
           "  return entry.is_none() ? state_lsn_ : entry;\n",
           expected=("persistence", *AUDITED)),
    mutant("wal_releases_segments_ahead_of_queue",
           "A segment goes before its records are rewritten.",
           "storage/wal/log_writer.cc",
           "if (queue_.size() == 1) first_needed_ = events_.first_needed();",
           "first_needed_ = events_.first_needed();", AUDITED),
    mutant("segment_retry_keeps_its_timer", "The log never tries again after a full disk.",
           "storage/wal/log_segment_pool.cc",
           "    retry_ = 0;\n"
           "    Prepare();\n",
           "    Prepare();\n", ("liveness",)),
]
