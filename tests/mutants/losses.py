"""Members change, and shards split, while a machine is gone for good."""

from mutants import Change, Mutant

MUTANTS = [
    Mutant(
        name="split_waits_for_everybody",
        wrong="A shard is split only once all members have prepared themselves, the dead as well.",
        changes=(
            Change("node/replica/split/shard_splitter.cc",
                   "(all || shared_.Now() >=", "(all && shared_.Now() >="),
        ),
        expected=("liveness",)),
    Mutant(
        name="joint_until_everybody_knows",
        wrong="A change of members is completed only once every voter has heard of it.",
        changes=(
            Change("raft/roles/leader_membership.cc",
                   "  if (has_state || !lacks_state) AppendConfiguration",
                   "  for (const Peer& peer : peers_) {\n"
                   "    if (peer.progress.match() < state_.configurations().active_index()) "
                   "return;\n"
                   "  }\n"
                   "  if (has_state || !lacks_state) AppendConfiguration"),
        ),
        expected=("liveness",)),
    Mutant(
        name="dead_replica_cannot_be_moved",
        wrong="A replica is moved only while the node that it is on answers.",
        changes=(
            Change("node/placement/step_end.cc",
                   "  const NodeId to = BeneficiaryOf(under_way.step);\n",
                   "  NodeId to = BeneficiaryOf(under_way.step);\n"
                   "  const NodeId from = SourceOf(under_way.step);\n"
                   "  if (!from.is_none() && !is_up(from)) to = from;\n"),
        ),
        expected=("liveness",)),
]
