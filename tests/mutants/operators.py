"""The answers to operators' calls."""

from mutants import mutant

MUTANTS = [
    mutant("deposed_leader_confirms_a_duty",
           "A metadata leader confirms a duty from its cache, although it may be deposed.",
           "node/cluster_metadata_operations.cc",
           "        change.nodes = {known->second};\n",
           "        if (known->second.duty == duty) return change;\n"
           "        change.nodes = {known->second};\n",
           expected=("operator",)),
    mutant("cancellation_is_not_recorded",
           "A cancellation is confirmed, but its operation goes on.",
           "kv/metadata/metadata_operations.cc",
           "  change.operations[0].state = OperationState::kCancelling;\n", "",
           expected=("operator",)),
    mutant("change_of_members_confirmed_early",
           "A change of members is confirmed before the entry that makes it is applied.",
           "node/replica/members/replica_membership.cc",
           "    if (waiter.position.index > shared_.applied.index) {\n", "    if (false) {\n",
           expected=("operator",)),
]
