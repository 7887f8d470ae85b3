"""Backups, restores and recoveries (decisions 28 and 32)."""

import functools

import mutants

BROKEN = ("cannot be restored", "backup create fails", "backup prune fails")
# The judge names the nearest explanation, and a key may have had the same contents twice.
WRONG = ("lost write", "write from the future", "wrong contents")
VERSION = ("version given out twice",)
LIVE = ("live restore",)
NEEDLESS = ("needless loss",)
# Wrong rows also trip the replay, or the nodes that run on them.
WRONG_ROWS = (*WRONG, "lost session", "recovery fails", "liveness", "half a transaction")
TORN = ("half a transaction",)

ARCHIVER = "backup/archiver.cc"
CUT = "backup/log_cut.cc"
KEY_WRITER = "backup/key_writer.cc"
PRUNE = "backup/prune.cc"
RESTORE = "backup/restore.cc"
REVIVED = "node/recovery/revived_state.cc"
ASSEMBLY = "node/recovery/assembly.cc"
ASSEMBLED = "node/recovery/assembled_rows.cc"
REMAINING = "node/recovery/remaining_rows.cc"
SALVAGE = "storage/leveldb/leveldb_salvage.cc"
TABLE = "storage/leveldb/damaged_table.cc"

mutant = functools.partial(mutants.mutant, world="backup")
damage = functools.partial(mutants.mutant, world="assembly")

MUTANTS = [
    mutant("backup_trusts_earlier_files", "A new point builds on a file that is missing.",
           ARCHIVER, "FLOTILLA_RETURN_IF_ERROR(CheckFiles(shards));", "", BROKEN),
    mutant("copied_writes_count_as_idle", "Writes that are in no point yet leave the backup idle.",
           ARCHIVER, "change->second <= mark.end",
           "change->second <= catalog_.Position(mark.shard)", WRONG),
    mutant("restore_believes_every_stamp", "One stamp of a wrong clock moves the restored time.",
           CUT, "is_outside || stamp < greatest_ - kClockTolerance", "false", WRONG),
    mutant("restore_runs_to_the_next_point", "A restore has writes from after its time.",
           CUT, "(is_wrong ? entry.index <= before_.end : stamp <= time_)",
           "(is_wrong ? entry.index <= before_.end : stamp <= until_)", WRONG),
    mutant("restore_keeps_first_cuts", "The stamps alone cut the logs, also inside a transaction.",
           CUT, "FLOTILLA_RETURN_IF_ERROR(IncludeDependencies(catalog, store, recipes, cuts));",
           "", TORN),
    mutant("restore_drops_committed_intents", "A transaction that was not finished stays so.",
           RESTORE, "FLOTILLA_RETURN_IF_ERROR(shard->FinishTransactions(commits));", "", TORN),
    mutant("prune_removes_later_logs", "Only the log of the first kept point counts as used.",
           PRUNE, "point->pieces", "first_.pieces", BROKEN),
    mutant("prune_keeps_one_point_less", "The oldest of the points to keep is removed.",
           PRUNE, "std::clamp<uint64_t>(options.keep_last, 1, points.size())",
           "std::clamp<uint64_t>(options.keep_last - 1, 1, points.size())", BROKEN),
    mutant("restored_hashes_share_ids", "Hashes of two old shards get each other's fields.",
           RESTORE, "head.id = ++hashes_;", "", WRONG),
    mutant("restore_drops_sessions", "A retry finds no session in the restored cluster.",
           RESTORE, "FLOTILLA_RETURN_IF_ERROR(sender_.Send(sessions_));", "", ("lost session",)),
    mutant("restores_share_versions", "Two restores of a backup begin at the same version.",
           RESTORE, "options_.now()", "WallTime()", VERSION),
    mutant("restore_takes_unswept_rows", "The rows that a split has left behind are restored.",
           "backup/rebuilt_shard.cc",
           "!applied().descriptor.slot_range.Contains(sharding::SlotOf(key))",
           "false", BROKEN + WRONG),
    mutant("live_restore_overwrites", "A live restore replaces a key that a client has written.",
           KEY_WRITER, "if (!options_.overwrite) call.watched", "if (false) call.watched", LIVE),
    mutant("large_hash_overwrites", "A hash in parts replaces a key that appeared meanwhile.",
           KEY_WRITER, '"renamenx"', '"rename"', LIVE),
    mutant("large_hash_loses_parts", "A hash goes on after its temporary key was deleted.",
           KEY_WRITER, "replies.empty() || replies.front() == kZeroReply", "replies.empty()", LIVE),
    mutant("list_part_is_sent_again", "Each part of a restored list repeats the earlier ones.",
           KEY_WRITER, "open_.elements.clear();", "", LIVE),
    mutant("restored_list_is_reversed", "A live restore pushes at the wrong end of a list.",
           KEY_WRITER, '"rpush"', '"lpush"', LIVE),
    mutant("recovery_reuses_versions", "A recovered shard gives out the lost writes' versions.",
           REVIVED, "state.revision = FirstRevision(state, plan, now);",
           "if (FirstRevision(state, plan, now) > 0) ++state.revision;", VERSION),
    mutant("recovery_only_leaps", "A state that has missed a restore stays below its versions.",
           REVIVED, "kv::UnixMillis(now) * 1000", "kv::UnixMillis(now)", VERSION),
    mutant("revived_state_is_not_synced", "A power cut takes the state that the log names.",
           REVIVED, "FLOTILLA_RETURN_IF_ERROR(storage::SyncDirAndParents(disk, path));", "",
           ("stopped itself", "recovery fails", "liveness")),
    mutant("recovery_reports_greatest_stamp", "A clock that was ahead once dates the report.",
           "node/recovery/dir_survey.cc", "has_passed ? committed_time_ : WallTime()",
           "has_passed ? applied().log_time : WallTime()", WRONG),
    mutant("recovery_takes_shortest_log", "The survivor that lags most is taken for the best.",
           "node/recovery/survivors.cc", "rank(replica) > rank(*best.survey)",
           "rank(replica) < rank(*best.survey)", WRONG),
    mutant("recovery_promises_every_write", "The report says that nothing is missing.",
           "node/recovery/recovery_plan.cc", "survivors_.HoldEveryCommit(source)", "true", WRONG),
    mutant("repeated_recovery_plans_anew", "A second run surveys half recovered folders.",
           "node/recovery/offline_recovery.cc",
           "FLOTILLA_RETURN_IF_ERROR(recovery.AdoptPendingSurveys());", "", ("recovery fails",)),
    mutant("follow_notes_first_change_of_piece",
           "Later writes of a log piece leave the backup idle.",
           "backup/archiver.cc",
           "  const auto change = std::find_if(entries.rbegin(), entries.rend(), ChangesData);\n"
           "  if (change != entries.rend())",
           "  const auto change = std::find_if(entries.begin(), entries.end(), ChangesData);\n"
           "  if (change != entries.end())",
           WRONG),
    mutant("restore_keeps_answers_of_one_source_shard",
           "A merged session has the answers of one shard.",
           "backup/session_merge.cc", "merged.answers += copy->second.answers;",
           "merged.answers = copy->second.answers;", ("lost session",)),
    mutant("prune_ignores_points_added_meanwhile", "Prune removes the tables of a new point.",
           "backup/prune.cc", "    FLOTILLA_RETURN_IF_ERROR(catalog_.LoadNewPoints(store_));\n",
           "", BROKEN),
    mutant("recovery_counts_damaged_voter", "A damaged replica counts towards a majority.",
           "node/recovery/survivors.cc",
           "if (replica.replica != id || !replica.damage.empty()) return std::nullopt;",
           "if (replica.replica != id) return std::nullopt;", ("liveness",)),
    mutant("recovery_skips_sweep_of_narrowed_shard", "A revived half keeps the other half's rows.",
           "node/recovery/revived_state.cc",
           "    // The leader sweeps the rows of other shards away, as after a split.\n"
           "    state.sweep_from = kv::AllDataRowsBegin();\n",
           "", ("outlast the recovery",)),
    mutant("forgotten_replica_stays",
           "A damaged replica of a forgotten shard is left on its node.",
           "node/recovery/offline_recovery.cc", "is_planned || replica.damage.empty()",
           "is_planned || !replica.damage.empty()", ("outlast the recovery",)),
    mutant("point_ignores_split_while_marking", "A point ignores a split while it is being taken.",
           "backup/archiver.cc", "    if (probe.slot_range != mark.slot_range) return false;\n", "",
           BROKEN),
    mutant("follow_forgets_pending_pieces_after_prune", "A prune leaves a gap in a followed log.",
           "backup/archiver.cc",
           "  for (const LogPiece& piece : next_.pieces) pruned.Add(piece);\n", "",
           ("adds no more points",)),
    mutant("cut_starts_at_end_of_earlier_point",
           "A restore has all entries that the point before has.",
           "backup/log_cut.cc", "cut_(std::max(before_.floor, recipe.legs.back().start)),",
           "cut_(std::max(before_.end, recipe.legs.back().start)),", WRONG),
    mutant("restore_end_is_not_stored", "A restart forgets that the restore has ended.",
           "kv/restore/restoring.cc", "if (applied.restore != before) scope",
           "if (applied.restore.id != before.id) scope", ("differ",)),
    mutant("prune_removes_before_first_point",
           "Prune removes files before their replacement is there.",
           "backup/prune.cc",
           "    if (position > 0) FLOTILLA_RETURN_IF_ERROR(WriteFirstPoint());\n"
           "    FLOTILLA_RETURN_IF_ERROR(RemoveUnusedFiles());\n",
           "    FLOTILLA_RETURN_IF_ERROR(RemoveUnusedFiles());\n"
           "    if (position > 0) FLOTILLA_RETURN_IF_ERROR(WriteFirstPoint());\n",
           BROKEN),
    mutant("recovery_prefers_longer_log",
           "A deposed leader's long log wins over one of a newer term.",
           "node/recovery/survivors.h",
           "{!state.has_loss, replica.last_term, state.last,",
           "{!state.has_loss, Term(), state.last,", WRONG),
    mutant("recovery_finishes_before_new_identity",
           "A folder counts as recovered under its former cluster id.",
           "node/recovery/offline_recovery.cc",
           "  FLOTILLA_RETURN_IF_ERROR(dir.data().SaveIdentity(std::move(identity)));\n"
           "  FLOTILLA_RETURN_IF_ERROR(\n"
           "      place.disk.Rename(PendingPath(dir), JoinPath(place.path, "
           "kFinishedRecoveryFile)));\n",
           "  FLOTILLA_RETURN_IF_ERROR(\n"
           "      place.disk.Rename(PendingPath(dir), JoinPath(place.path, "
           "kFinishedRecoveryFile)));\n"
           "  FLOTILLA_RETURN_IF_ERROR(dir.data().SaveIdentity(std::move(identity)));\n",
           ("recovery fails",)),
    damage("recovery_assembles_nothing", "One damaged block makes a replica useless.",
           "node/recovery/offline_recovery.cc", "if (survivors.CanElect(shard)) continue;",
           "if (survivors.CanElect(shard) || !nodes.empty()) continue;", NEEDLESS),
    damage("recovery_lets_damaged_replicas_vote", "They elect a leader beside the revived replica.",
           "node/recovery/offline_recovery.cc", "marks[id] = storage::SuspectRecord();", "",
           ("election safety",)),
    damage("salvage_shows_older_levels", "A replaced row comes back from beneath a damaged block.",
           SALVAGE, "if (cursor.unknown().Contains(key_)) return true;", "", WRONG_ROWS),
    damage("salvage_overlooks_damaged_block", "The rows of a damaged block count as absent.",
           TABLE, "table.unknown.Add(KeysBetween(opened, listed, previous, version));", "",
           WRONG_ROWS),
    damage("salvage_overlooks_end_of_table", "The rows behind a cut count as absent.",
           TABLE, 'table.unknown.Add(KeysBetween(opened, listed, previous, ""));', "", WRONG_ROWS),
    damage("salvage_needs_the_index", "A damaged index costs the whole table.",
           TABLE, "if (read.ok()) read = FindSoundRows(disk, listed, table);",
           'if (read.ok()) read = absl::DataLossError("");', NEEDLESS),
    damage("assembly_ignores_entries_between_flushes", "A row of another index counts as current.",
           ASSEMBLY, "  usable.Remove(changes.rows);\n  // Nothing", "  // Nothing",
           (*WRONG_ROWS, "CHECK failed")),
    damage("assembly_replays_no_older_flush", "What the log has changed counts as lost.",
           ASSEMBLY, "rows->unknown().empty() || flushes.size() == 1", "!flushes.empty()",
           (*NEEDLESS, "recovery fails")),
    damage("replay_takes_unknown_row_for_absent", "A counter begins anew, and nobody is told.",
           ASSEMBLED, "if (!row.has_value() && rows_.unknown().Contains(key)) return UnknownRow();",
           "", WRONG_ROWS),
    damage("recovery_names_no_key_in_doubt", "The report omits what was replayed without a row.",
           ASSEMBLY, "loss.in_doubt = KeysOfRows(rest.rows);", "", WRONG_ROWS),
    mutant("recovery_mixes_two_histories", "A contradicting replica supplies rows.",
           "node/recovery/replica_sources.cc", "if (Contradicts(*group, commit, own)) continue;",
           "(void)Contradicts;", ("mixed two histories",), world="fork"),
    damage("recovery_keeps_part_of_collection", "A hash lacks fields, and nobody is told.",
           REMAINING, "stays = has_only_root ||", "stays = has_only_root || stays ||", WRONG_ROWS),
]
