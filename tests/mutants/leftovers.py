"""What is still there when it is of no use any more."""

from mutants import Change, Mutant

MUTANTS = [
    Mutant(
        name="replaced_state_left",
        wrong="The state that a snapshot has replaced stays on the disk.",
        changes=(
            Change("node/replica/snapshot_installer.cc",
                   "  if (!replaced.is_none()) {\n", "  if (replaced > generation_) {\n"),
        ),
        expected=("leftover",)),
    Mutant(
        name="removed_replica_left",
        wrong="The state of a replica that was removed stays on the disk.",
        changes=(
            Change("node/replica_table.cc",
                   "RemoveStates(shard, generations);",
                   "if (generations.empty()) RemoveStates(shard, generations);"),
        ),
        expected=("leftover",)),
    Mutant(
        name="checkpoint_left",
        wrong="The copy of a state that was made to be sent stays on the disk.",
        changes=(
            Change("node/replica/snapshots/snapshot_sender.cc",
                   "  checkpoints_.Remove(transfer.dir);\n", ""),
        ),
        expected=("leftover",)),
]
