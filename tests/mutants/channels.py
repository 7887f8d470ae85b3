"""Publish/subscribe, and the broadcasts between nodes."""

from mutants import Mutant, mutant

BROADCASTER = "node/peer/broadcaster.cc"
MISSED = ("has a gap", "stays unanswered")

MUTANTS: list[Mutant] = [
    mutant("resent_broadcast_is_delivered_again", "A message whose answer was lost arrives twice.",
           BROADCASTER, "broadcast.number == sender.received + 1",
           "broadcast.number <= sender.received + 1", ("repeated or out",), "channels"),
    mutant("gap_in_broadcasts_goes_unreported", "A subscriber misses messages and stays connected.",
           BROADCASTER, "broadcast.settled;\n    ReportMissed(from);", "broadcast.settled;",
           MISSED, "channels"),
    mutant("aborted_exec_publishes", "A transaction publishes although a watched key has changed.",
           "server/core/redis/exec.cc", "    if (!reply.result.conditions_held) return",
           "    if (!reply.result.conditions_held) Publish(client_, TakeMessages(), [](auto) {});\n"
           "    if (!reply.result.conditions_held) return", ("a refused message",), "channels"),
    mutant("publishing_needs_only_read", "A user publishes to a channel that it may only read.",
           "server/core/redis/channel_commands.cc", "node::Action::kWrite", "node::Action::kRead",
           ("access",), "users"),
]
