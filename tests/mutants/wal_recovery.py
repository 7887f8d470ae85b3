"""What the write-ahead log makes of its files after a crash or with a bad sector."""

from mutants import Change, Mutant, mutant

AUDITED = ("log audit",)

MUTANTS = [
    Mutant(
        name="batch_checksum_not_checked",
        wrong="A batch is taken from the disk whatever its checksum says.",
        changes=(
            Change("storage/wal/log_format.cc",
                   "  if (LoadFixed32(bytes.data() + kCrcOffset) != FrameCrc(bytes)) {\n"
                   "    return absl::DataLossError(\"batch is damaged\");\n  }\n",
                   ""),
        ),
        expected=("stopped itself", "does not start", "liveness", "CHECK failed")),
    Mutant(
        name="torn_tail_accepted",
        wrong="Neither batches nor entries are checked: a torn write counts as whole.",
        changes=(
            Change("storage/wal/log_format.cc",
                   "  if (LoadFixed32(bytes.data() + kCrcOffset) != FrameCrc(bytes)) {\n"
                   "    return absl::DataLossError(\"batch is damaged\");\n  }\n",
                   ""),
            Change("storage/wal/log_items.cc",
                   "  if (ExtendCrc32c(FrameSeed(group), covered.substr(0, covered_bytes)) "
                   "!= crc) {\n    return absl::DataLossError(\"entry is damaged\");\n  }\n",
                   "  if (crc == FrameSeed(group)) return absl::DataLossError(\"entry\");\n"),
        ),
        expected=("log matching", "stopped itself", "liveness", "CHECK failed")),
    Mutant(
        name="damage_truncated_as_a_tail",
        wrong="What cannot be read ends the log, also where more was acknowledged behind it.",
        changes=(
            Change("storage/wal/log_recovery.cc",
                   "    if (is_last && expected_ > evidence.durable_lsn && "
                   "!HidesBatches(reader, offset)) {",
                   "    if (is_last && (HidesBatches(reader, offset) || is_last)) {"),
        ),
        expected=("persistence", "leader completeness")),
    Mutant(
        name="loss_not_noticed",
        wrong="Records that are missing in the middle of the log make no replica suspect.",
        changes=(
            Change("storage/wal/log_recovery.cc",
                   "  if (next > expected_) replay_.NoteLoss(expected_, next.prev());\n",
                   "  (void)next;\n"),
            Change("storage/wal/log_replay.cc",
                   "  if (!may_begin && header.sequence != group.log.sequence() + 1) "
                   "OpenGap(group);\n",
                   "  (void)may_begin;\n"),
        ),
        expected=("persistence", "leader completeness", "CHECK failed", "log audit")),
    Mutant(
        name="suspect_replica_runs",
        wrong="A replica that lacks acknowledged records takes part as if nothing had happened.",
        changes=(
            Change("node/replica/start/replica_start.cc",
                   "  if (group.suspect) {\n",
                   "  if (group.suspect && group.entries.size() > 1'000'000) {\n"),
        ),
        expected=("commit_ <= last_index()",), worlds=("backup",)),
    Mutant(
        name="hard_state_older_than_entries",
        wrong="At a restart a vote that was written together with entries is forgotten.",
        changes=(
            Change("storage/wal/log_replay.cc",
                   "if (item.hard_state.has_value()) log.SetHardState(*item.hard_state);",
                   "if (item.hard_state.has_value() && item.entries.empty()) "
                   "log.SetHardState(*item.hard_state);"),
        ),
        expected=("CHECK failed", "persistence", "votes twice in term", "log audit")),
    Mutant(
        name="overwritten_entries_come_back",
        wrong="At a restart entries that were overwritten are back behind the new ones.",
        changes=(
            Change("storage/wal/log_replay.cc",
                   "  while (!group.slots.empty() && group.slots.back().entry.index >= first) "
                   "group.slots.pop_back();\n",
                   "  std::vector<Slot> behind;\n"
                   "  while (!group.slots.empty() && group.slots.back().entry.index >= first) {\n"
                   "    if (group.slots.back().entry.index > item.entries.back().index) {\n"
                   "      behind.insert(behind.begin(), group.slots.back());\n"
                   "    }\n"
                   "    group.slots.pop_back();\n"
                   "  }\n"),
            Change("storage/wal/log_replay.cc",
                   "group.slots.push_back(SlotOf(frame, item, lsn));\n}\n",
                   "group.slots.push_back(SlotOf(frame, item, lsn));\n"
                   "  group.slots.insert(group.slots.end(), behind.begin(), behind.end());\n"
                   "}\n"),
        ),
        expected=("CHECK failed", "persistence", "log audit")),
    Mutant(
        name="needed_segment_recycled",
        wrong="A segment is written over as soon as the next one is begun.",
        changes=(
            Change("storage/wal/log_segment_map.cc",
                   "  return needed == segments_.end() ? newest().number : needed->number;",
                   "  return needed == segments_.end() || lsn.is_none() ? newest().number\n"
                   "                                                    : newest().number;"),
        ),
        expected=("stopped itself", "persistence", "CHECK failed")),
    Mutant(
        name="unreadable_sector_stops_the_node",
        wrong="A log of which the disk cannot read a sector is not read at all.",
        changes=(
            Change("storage/wal/log_segment_reader.cc",
                   "    if (!absl::IsDataLoss(all.status())) return all;\n",
                   "    return all;\n"),
        ),
        expected=("liveness", "does not start", "stopped itself")),
    Mutant(
        name="census_not_believed",
        wrong="A group of which a census tells more than was found counts as whole.",
        changes=(
            Change("storage/wal/log_replay.cc",
                   "  if (log.sequence() != line.sequence) {\n",
                   "  log.set_sequence(std::max(log.sequence(), line.sequence));\n"
                   "  if (log.sequence() != line.sequence) {\n"),
        ),
        expected=("persistence", "leader completeness", "votes twice in term", "CHECK failed",
                  "log audit")),
    Mutant(
        name="census_too_old",
        wrong="A census tells of less than was written before it.",
        changes=(
            Change("storage/wal/log_records.cc",
                   "  if (with_tail) {\n",
                   "  line.sequence -= line.sequence % 2;\n  if (with_tail) {\n"),
        ),
        expected=AUDITED),
    mutant("vote_counts_as_plain", "A vote within the same term is not restated.",
           "storage/wal/log_records.cc",
           "now.term != old.term || now.vote != old.vote", "now.term != old.term", AUDITED),
    mutant("term_counts_as_plain", "A new term without a vote is not restated.",
           "storage/wal/log_records.cc",
           "now.term != old.term || now.vote != old.vote", "now.vote != old.vote", AUDITED),
    mutant("configuration_counts_as_plain", "A lost configuration comes back as a lost command.",
           "storage/wal/log_records.cc",
           "    if (entry.kind != raft::EntryKind::kCommand) return Plain::kNo;\n", "", AUDITED),
    mutant("compaction_counts_as_plain",
           "A lost compaction brings an older state back, whose entries or tables may be gone.",
           "storage/wal/log_records.cc",
           "if (plain == Plain::kNo) group.EndPlainItems();",
           "if (plain == Plain::kNo && kind != ItemKind::kCompact) group.EndPlainItems();",
           AUDITED),
    mutant("any_gap_counts_as_plain", "Recovery takes a lost vote or term for lost commands.",
           "storage/wal/log_replay.cc",
           "  if (line.sequence - gap.sequence > line.tail->items) return;\n", "", AUDITED),
    mutant("summary_covers_earlier_batches",
           "A group counts as whole because it had no item in the last of several lost batches.",
           "storage/wal/log_replay.cc",
           "losses_.back().first == lsn.prev()", "losses_.back().last == lsn.prev()", AUDITED),
    mutant("summary_spares_no_idle_group", "One lost batch makes all idle groups suspect.",
           "storage/wal/log_replay.cc", "    losses_.pop_back();\n", "", AUDITED),
    mutant("restatement_keeps_the_older_state",
           "Recovery takes the entries from a restatement, but not the term, vote or generation.",
           "storage/wal/log_replay.cc",
           "  log.SetState(*item.state, lsn);\n  log.SetSuspect(",
           "  if (log.state_lsn().is_none()) log.SetState(*item.state, lsn);\n  log.SetSuspect(",
           AUDITED),
    mutant("overwritten_entry_stands_in", "An entry of an older term fills in for a lost one.",
           "storage/wal/log_replay.cc",
           " && old.entry.term == slot.entry.term &&", " &&", AUDITED),
]
