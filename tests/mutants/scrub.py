"""Comparing replicas: copies that count as witnesses of their own, and witnesses that never do."""

from mutants import Change, Mutant

OUTVOTED = ("the sound replica",)
UNREPAIRED = ("is not repaired",)


def of_scrub(name: str, wrong: str, change: Change, expected: tuple[str, ...]) -> Mutant:
    return Mutant(name=name, wrong=wrong, changes=(change,), expected=expected, worlds=("scrub",))


MUTANTS = [
    of_scrub("copies_count_each", "Any majority outvotes a replica, even one of copies.",
             Change("node/scrub/scrub_pass.cc",
                    "  if (AreWitnessesIndependent(configuration)) return outvoted;\n",
                    "  if (!outvoted.empty() || AreWitnessesIndependent(configuration)) "
                    "return outvoted;\n"),
             OUTVOTED),
    of_scrub("child_is_independent", "The child of a split forgets that its parent is a copy.",
             Change("node/replica/split/shard_splitter.cc",
                    "start.copy_history = shared_.copy_history;",
                    "start.copy_history = CopyHistory::Independent();"),
             OUTVOTED),
    of_scrub("snapshot_logs_no_ancestors", "A restart makes a copy an independent witness.",
             Change("node/replica/snapshot_installer.cc",
                    "EncodeCopyHistory(shared_.copy_history)};\n}",
                    "EncodeCopyHistory(CopyHistory::Independent())};\n}"),
             OUTVOTED),
    of_scrub("independence_not_logged", "A restart makes replicas that have agreed copies again.",
             Change("node/replica/replica.cc",
                    "  shared.copy_history.ancestors.emplace();\n",
                    "  const CopyHistory old = shared.copy_history;\n"
                    "  shared.copy_history.ancestors.emplace();\n"
                    "  if (old.ancestors.has_value()) return;\n"),
             UNREPAIRED),
    of_scrub("changed_values_not_digested", "A digest covers only the length of a value.",
             Change("kv/rows/digest.cc",
                    "    PutString(out, value);\n",
                    "    PutVarint(out, value.size());\n"),
             ("no alarm for the differing replicas", "is not repaired")),
    of_scrub("copy_forgets_older_ancestors", "A copy knows only its direct source.",
             Change("node/peer/copy_history.cc",
                    "  of_source->insert(source);\n  return of_source;",
                    "  return std::set<ReplicaId>{source};"),
             OUTVOTED),
    of_scrub("keys_not_digested", "A digest covers the values of rows without their keys.",
             Change("kv/rows/digest.cc", "    PutString(content, key);\n", ""),
             ("no alarm for the differing replicas", "is not repaired")),
    of_scrub("tie_of_witnesses_outvotes", "A replica and its copy outvote a third.",
             Change("node/scrub/scrub_pass.cc",
                    "return independent > std::max", "return independent >= std::max"),
             OUTVOTED),
]
