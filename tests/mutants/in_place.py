"""Work that the node's thread does itself, and puts that followers gather (decision 23)."""

from mutants import Change, Mutant

MUTANTS = [
    Mutant(
        name="refused_write_to_memory_is_dropped",
        wrong="A batch that the memtable refused counts as applied.",
        changes=(
            Change("node/state/applier.cc",
                   "!holder.engine->WriteToMemory(holder.batch, state().index)) {",
                   "(!holder.engine->WriteToMemory(holder.batch, state().index) && false)) {"),
        ),
        expected=("not linearizable", "state", "CHECK")),
    Mutant(
        name="row_on_disk_counts_as_absent",
        wrong="A get on the node's thread takes a row outside of memory for absent.",
        changes=(
            Change("node/state/applier_reads.cc",
                   "return engine_.GetFromMemory(key);",
                   "return engine_.GetFromMemory(key).value_or(std::nullopt);"),
        ),
        expected=("not linearizable", "versions")),
    Mutant(
        name="rest_of_a_batch_goes_last",
        wrong="Entries that a batch had no room for are applied behind later ones.",
        changes=(
            Change("node/replica/apply_queue.h",
                   "std::vector<raft::Entry> later = TakeAll();",
                   "std::vector<raft::Entry> later;"),
        ),
        expected=("CHECK",)),
]
