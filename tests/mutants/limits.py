"""Limits that are seldom met: pages, sessions and answers that are full."""

from mutants import JUDGED, mutant

MUTANTS = [
    mutant("full_page_loses_a_row",
           "A page that is full of bytes goes on behind the first row that had no place.",
           "sharding/scan_merge.h", "      break;\n",
           "      if (bytes >= limits.bytes && !reverse) *resume_key += '\\0';\n      break;\n"),
    mutant("sessions_are_as_old_as_the_shard_after_a_restart",
           "A replica that was opened again does not know when its sessions were used last.",
           "kv/sessions/sessions.cc",
           "  session.used_time_ = row.time;\n", "",
           ("the states of machines",)),
    mutant("full_session_forgets_the_oldest_answer",
           "A session that is full makes room by forgetting what was not acknowledged.",
           "kv/apply/state_machine.cc",
           "  if (!has_room) return CommandResult{.code = ResultCode::kWindowFull};\n",
           "  if (!has_room) {\n"
           "    sessions_.Use(*identity.session, position, identity.sequence, scope.rows);\n"
           "  }\n",
           JUDGED + ("happens once more", "SEQUENCE_FORGOTTEN")),
    mutant("answer_that_finds_no_room_is_empty",
           "A read whose answer has no room says that nothing is there.",
           "server/core/gateway/gateway.cc",
           "    Replace(answer, node::Overloaded("
           "\"too many bytes of answers wait to be read\"),\n"
           "            node::Outcome::kUnknown);\n",
           "    if (IsRead(answer.context.kind)) answer.reply = node::ReadReply{};\n",
           JUDGED + ("another number of rows", "aborted", "CHECK failed")),
]
