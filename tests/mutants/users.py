"""Users, their rights and their sessions (decision 27)."""

from mutants import Change, Mutant

FORBIDDEN = ("no policy in force allows", "every policy in force allows")
FOREIGN = ("in another's session",)

AUTH = "server/core/access/auth_context.cc"
EDITOR = "server/core/access/policy_editor.cc"
WATCH = "server/core/access/policy_watch.cc"


def mutant(name, wrong, file, old, new, expected=FORBIDDEN):
    return Mutant(name, wrong, (Change(file, old, new),), expected, worlds=("users",))


MUTANTS = [
    mutant("lease_lasts_twice_as_long", "A node that is cut off serves by its policy for too long.",
           "server/core/access/guard.cc", "confirmed_ + max_age_", "confirmed_ + 2 * max_age_"),
    mutant("saved_policy_counts_as_confirmed", "A restarted node serves by the policy in its file.",
           WATCH, "Adopt(*saved)) unsaved_.clear();",
           "Adopt(*saved)) guard_.Confirm(guard_.clock().Now());"),
    mutant("open_connection_keeps_its_login", "A revoked token works on where it was used before.",
           AUTH, "checked_adoption_ == guard_->adoptions() && !has_ended",
           "checked_adoption_.has_value() && !user_.empty() && !has_ended"),
    mutant("seal_fits_every_user", "A session's signature leaves out its user.",
           AUTH, "(user_ + ' ').append(token)", "std::string(token)", FOREIGN),
    mutant("old_policy_opens_sessions", "A node that has missed `auth enable` checks no seals.",
           AUTH, "FLOTILLA_RETURN_IF_ERROR(guard_->CheckCertain());", "", FOREIGN),
    mutant("revoked_token_opens_sessions", "A node that is cut off from the policy opens sessions.",
           "server/core/gateway/gateway.cc",
           "guard() != nullptr && !guard()->IsCertain()", "false"),
    mutant("policy_is_replaced_blindly", "Of two changes at once, the later undoes the earlier.",
           EDITOR, "before == 0 ? kv::Condition::Kind::kAbsent : kv::Condition::Kind::kValue",
           "before == 0 ? kv::Condition::Kind::kAbsent : kv::Condition::Kind::kExists",
           ("replaces revision",)),
    mutant("overtaken_change_is_acknowledged", "A change that has lost a race is reported as made.",
           EDITOR, "if (!reply.result.conditions_held) return Apply(edit);", "",
           ("an acknowledged change is lost", *FORBIDDEN)),
    mutant("retried_change_is_made_again", "A change's retry undoes what came after its first try.",
           "server/core/access/policy_changes.cc",
           "if (Contains(recent, request.change_id())) return absl::OkStatus();", "",
           ("makes a change again",)),
    mutant("open_range_authorized_as_one_key",
           "A range without an end needs the rights of its first key.",
           "node/requests/permission_check.cc",
           "  const KeyRange range{use.key, use.range_end == nullptr ? successor : "
           "*use.range_end, keyspace_};",
           "  const bool is_one_key = use.range_end == nullptr || use.range_end->empty();\n"
           "  const KeyRange range{use.key, is_one_key ? successor : *use.range_end, keyspace_};"),
    mutant("failed_poll_renews_lease", "A poll that fails confirms the policy.",
           "server/core/access/policy_watch.cc",
           "if (!revision.ok() || asked_at < confirmed_) return;",
           "if (asked_at < confirmed_) return;\n"
           "  if (!revision.ok()) return Confirm(asked_at);"),
    mutant("set_get_counts_as_blind_write", "SET with GET needs only the right to write.",
           "kv/redis/commands.cc",
           "return Is(option, \"get\") || Is(option, \"nx\") || Is(option, \"xx\");",
           "return Is(option, \"nx\") || Is(option, \"xx\");"),
    mutant("removed_role_stays_with_its_users", "Users keep the name of a removed role.",
           "server/core/access/policy_changes.cc",
           "    for (auto& account : *stored_.mutable_accounts()) {\n"
           "      EraseIf(account.mutable_roles(), [&](const auto& one) { return one == "
           "name; });\n"
           "    }\n",
           "", ("is not the one before",)),
    mutant("open_connection_outlives_its_token",
           "An open connection ignores the expiry of its token.",
           "server/core/access/auth_context.cc",
           "  user_ = user;\n"
           "  until_ = until;\n",
           "  user_ = user;\n"),
]
